{{- if .Values.autoscaling.enabled }}
{{- $own := .Values.autoscaling }}
{{- if gt (int $own.minReplicas) (int $own.maxReplicas) }}
  {{- fail "autoscaling.minReplicas must not be above autoscaling.maxReplicas" }}
{{- end }}
{{- if include "conclave.hasHubs" . }}
{{- $query := "" }}
{{- with $own.queues }}{{ $query = print "?queues=" (join "/" . | urlquery) }}{{ end }}
apiVersion: keda.sh/v1alpha1
kind: TriggerAuthentication
metadata: {{- include "conclave.metadata" (list $ "figures") | nindent 2 }}
spec:
  secretTargetRef: [{ parameter: token, name: {{ .Release.Name }}-prometheus, key: token }]
---
apiVersion: keda.sh/v1alpha1
kind: ScaledObject
metadata: {{- include "conclave.metadata" (list $ "workers") | nindent 2 }}
spec:
  scaleTargetRef: { name: {{ required "Name the Deployment of your workers: --set autoscaling.deployment=NAME" $own.deployment | quote }} }
  minReplicaCount: {{ $own.minReplicas }}
  maxReplicaCount: {{ $own.maxReplicas }}
  triggers:
    - type: metrics-api
      authenticationRef: { name: {{ .Release.Name }}-figures }
      metadata:
        url: {{ printf "http://%s-hub.%s.svc:7001/api/v1/demand%s" .Release.Name .Release.Namespace $query | quote }}
        authMode: bearer
        valueLocation: total
        targetValue: {{ required "Name the concurrency of one pod: --set autoscaling.slots=NUMBER" $own.slots | int | quote }}
{{- else }}
{{- $job := $own.job | default (printf "%s/%s-gateway" .Release.Namespace .Release.Name) | printf "job=%q" }}
{{- $slots := $own.slots | default .Values.nodes.slots | default (ceil .Values.nodes.cpu) | int }}
{{- if eq (int $own.minReplicas) 0 }}
  {{- fail "autoscaling.minReplicas can be 0 only with hubs, because otherwise a node must stay to lead" }}
{{- end }}
apiVersion: keda.sh/v1alpha1
kind: ScaledObject
metadata: {{- include "conclave.metadata" (list $ "nodes") | nindent 2 }}
spec:
  scaleTargetRef: { name: {{ .Release.Name }}-nodes }
  minReplicaCount: {{ $own.minReplicas }}
  maxReplicaCount: {{ $own.maxReplicas }}
  triggers:
    - type: prometheus
      metadata:
        serverAddress: {{ required "Name your Prometheus: --set autoscaling.prometheus=URL" $own.prometheus | quote }}
        threshold: {{ $slots | quote }}
        # Without a leader there is no result, and the number of nodes stays.
        ignoreNullValues: "false"
        # The last term stands for the leader, which leaves the work to others.
        query: >-
          (sum(max by (queue) (conclave_queue_demand_slots{ {{- $job -}} }))
          or 0 * max(conclave_queues_up{ {{- $job -}} } == 1))
          + max(conclave_jobs_demand_slots{ {{- $job -}} })
          + {{ $slots }}
{{- end }}
{{- end }}
