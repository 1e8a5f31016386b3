{{- if and (not (include "conclave.hasHubs" .)) .Values.backup.enabled }}
{{- $own := .Values.backup }}
{{- include "conclave.checkSchedule" $own.schedule }}
{{- range $name := list "backup" "restore" }}
{{- $isBackup := eq $name "backup" }}
---
apiVersion: batch/v1
kind: CronJob
metadata: {{- include "conclave.metadata" (list $ $name) | nindent 2 }}
spec:
  {{- if $isBackup }}
  schedule: {{ $own.schedule | quote }}
  {{- else }}
  # This is only a template for `kubectl create job`. February has no such day.
  schedule: 0 0 31 2 *
  suspend: true
  {{- end }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: {{ $isBackup | ternary 2 0 }}
      {{- if $isBackup }}
      # A backup that hangs would prevent all later ones.
      activeDeadlineSeconds: 21600
      {{- end }}
      template:
        metadata:
          labels: {{- include "conclave.selector" (list $ $name) | nindent 12 }}
        spec:
          restartPolicy: Never
          {{- include "conclave.podWithStore" (list $ (pick $.Values.nodes "nodeSelector" "tolerations")) | nindent 10 }}
          containers:
            - name: {{ $name }}
              {{- include "conclave.image" $ | nindent 14 }}
              command: [node, /etc/conclave/scripts/operate.mjs]
              {{- if $isBackup }}
              args: [back-up, {{ int $own.keep | quote }}]
              {{- else }}
              args: {{ concat (list "restore" $.Values.restore.backup) $.Values.restore.args | toJson }}
              {{- end }}
              env:
                {{- include "conclave.env" (list $ $own.memory) | nindent 16 }}
              {{- include "conclave.envFrom" (list $ list) | nindent 14 }}
              {{- include "conclave.container" $own | nindent 14 }}
              volumeMounts:
                {{- include "conclave.mounts" $ | nindent 16 }}
                - { name: backups, mountPath: /backups, readOnly: {{ not $isBackup }} }
          volumes:
            {{- include "conclave.volumes" $ | nindent 12 }}
            - name: backups
              persistentVolumeClaim:
                claimName: {{ $own.existingClaim | default (printf "%s-backup" $.Release.Name) | quote }}
{{- end }}
{{- end }}
