{{- if include "conclave.hasHubs" . }}
{{- $own := .Values.hub }}
{{- $self := list $ "hub" }}
{{- $name := print .Release.Name "-hub" }}
{{- $peers := print .Release.Name "-peers" }}
{{- $cluster := include "conclave.cluster" . }}
{{- if lt (include "conclave.mebibytes" $own.memory | int) 1536 }}{{ fail "hub.memory must be at least 1536Mi" }}{{ end }}
{{- include "conclave.checkHubStore" . }}
{{- if and .Values.store.enabled $own.separateMachines (eq .Values.store.accessMode "ReadWriteOnce") }}
  {{- fail "Hubs on separate machines cannot share a volume with store.accessMode=ReadWriteOnce" }}
{{- end }}
{{- $installed := lookup "apps/v1" "StatefulSet" .Release.Namespace $name | dig "metadata" "annotations" "conclave/cluster" $cluster }}
{{- if ne $installed $cluster }}{{ fail (printf "cluster must stay '%s', because hubs serve one cluster" $installed) }}{{ end }}
apiVersion: v1
kind: Service
metadata: {{- include "conclave.metadata" $self | nindent 2 }}
spec:
  selector: {{- include "conclave.selector" $self | nindent 4 }}
  ports:
    - { name: hub, port: 7000, targetPort: hub }
    - { name: http, port: 7001, targetPort: http, appProtocol: http }
---
apiVersion: v1
kind: Service
metadata: {{- include "conclave.metadata" (list $ "peers") | nindent 2 }}
spec:
  clusterIP: None
  # Hubs become ready only after they have found each other.
  publishNotReadyAddresses: true
  selector: {{- include "conclave.selector" $self | nindent 4 }}
  ports:
    - { name: state, port: 7010 }
    - { name: quorum, port: 7011 }
    - { name: election, port: 7012 }
    - { name: node, port: 7013 }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "conclave.metadata" $self | nindent 2 }}
  annotations:
    conclave/cluster: {{ $cluster | quote }}
spec:
  serviceName: {{ $peers }}
  {{- /* A hub reads its Secret only at its start. */}}
  {{- $annotations := dict "conclave/secrets" (toString .Values.secrets.generation) }}
  {{- include "conclave.quorumPods" (list $ "hub" 3 $annotations (include "conclave.hubPod" . | trim)) | nindent 2 }}
  volumeClaimTemplates:
    {{- include "conclave.claimTemplate" (list $ "hub" "data" "hub") | nindent 4 }}
    {{- if include "conclave.hasOwnBackups" . }}
    {{- include "conclave.claimTemplate" (list $ "hub" "backups" "backup") | nindent 4 }}
    {{- end }}
---
{{ include "conclave.budget" $self }}
{{- end }}

{{- define "conclave.hubPod" -}}
{{- $own := .Values.hub }}
{{- $self := list $ "hub" }}
{{- $name := print .Release.Name "-hub" }}
{{- $peers := print .Release.Name "-peers" }}
{{- $backups := include "conclave.hubBackups" . }}
{{- $sharesBackups := and (eq $backups "/backups") (or .Values.backup.existingClaim (not (include "conclave.hasOwnBackups" .))) }}
{{- include "conclave.podWithStore" (list $ $own) | nindent 0 }}
{{- include "conclave.spread" $self | nindent 0 }}
{{- if $own.separateMachines }}{{ include "conclave.separateMachines" $self | nindent 0 }}{{ end }}
containers:
  - name: hub
    image: {{ $own.image | quote }}
    # The flag keeps V8 from discarding the optimized code of an idle hub.
    command: [node, --no-memory-reducer, {{ .Values.conclave | quote }}, hub]
    args:
      # The root of a volume belongs to root, and a hub's folder must be private.
      - --data=/data/hub
      - --peers={{ range $i := until 3 }}{{ if $i }},{{ end }}{{ $name }}-{{ $i }}.{{ $peers }}{{ end }}
      - --self=$(POD_NAME).{{ $peers }}
      - --port=7000
      - --address={{ $name }}.{{ .Release.Namespace }}.svc:7000
      - {{ print "--dashboard-host=" $own.listenAddress | quote }}
      - --cluster={{ include "conclave.cluster" . }}
      - --memory={{ include "conclave.mebibytes" $own.memory }}MiB
      # A variable would also apply to the commands of `kubectl exec`.
      - --log-format=json
      {{- with include "conclave.hubStore" . }}
      - {{ print "--store=" . | quote }}
      {{- end }}
      {{- with $backups }}
      - {{ print "--backups=" . | quote }}
      - --backup-every={{ $own.backupEvery }}
      - --backups-kept={{ int $.Values.backup.keep }}
      {{- end }}
      {{- range $own.args }}
      - {{ quote . }}
      {{- end }}
    env:
      - { name: POD_NAME, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
      {{- if not $own.separateMachines }}
      - { name: CONCLAVE_HUB_MACHINE, valueFrom: { fieldRef: { fieldPath: spec.nodeName } } }
      {{- end }}
      # For commands in this pod.
      - { name: CONCLAVE_CONNECT, valueFrom: { secretKeyRef: { name: {{ .Release.Name }}-operator, key: url, optional: true } } }
    {{- include "conclave.envFrom" (list $ (prepend $own.envFrom (dict "secretRef" (dict "name" $name)))) | nindent 4 }}
    ports:
      - { name: hub, containerPort: 7000 }
      - { name: http, containerPort: 7001 }
    # /livez does not depend on the other hubs, so a lost quorum restarts no pod.
    startupProbe: { httpGet: { path: /livez, port: hub }, periodSeconds: 2, failureThreshold: 300 }
    livenessProbe: { httpGet: { path: /livez, port: hub }, timeoutSeconds: 5, failureThreshold: 6 }
    readinessProbe: { httpGet: { path: /readyz, port: hub }, periodSeconds: 5, timeoutSeconds: 5 }
    {{- include "conclave.container" $own | nindent 4 }}
    volumeMounts:
      - { name: data, mountPath: /data }
      - { name: tmp, mountPath: /tmp }
      {{- if .Values.store.enabled }}
      - { name: store, mountPath: /store }
      {{- end }}
      {{- if eq $backups "/backups" }}
      - { name: {{ if $sharesBackups }}backup{{ else }}backups{{ end }}, mountPath: /backups }
      {{- end }}
volumes:
  - { name: tmp, emptyDir: {} }
  {{- range $key, $isUsed := dict "store" .Values.store.enabled "backup" $sharesBackups }}
  {{- if $isUsed }}
  - name: {{ $key }}
    persistentVolumeClaim:
      claimName: {{ (index $.Values $key).existingClaim | default (print $.Release.Name "-" $key) | quote }}
  {{- end }}
  {{- end }}
{{- end }}
