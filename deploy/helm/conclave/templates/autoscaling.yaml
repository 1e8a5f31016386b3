{{- if and (not (include "conclave.hasHubs" .)) .Values.autoscaling.enabled }}
{{- $own := .Values.autoscaling }}
{{- $job := $own.job | default (printf "%s/%s-gateway" .Release.Namespace .Release.Name) | printf "{job=%q}" }}
{{- if gt (int $own.minReplicas) (int $own.maxReplicas) }}
  {{- fail "autoscaling.minReplicas must not be above autoscaling.maxReplicas" }}
{{- end }}
apiVersion: keda.sh/v1alpha1
kind: ScaledObject
metadata: {{- include "conclave.metadata" (list $ "nodes") | nindent 2 }}
spec:
  scaleTargetRef: { name: {{ .Release.Name }}-nodes }
  minReplicaCount: {{ $own.minReplicas }}
  maxReplicaCount: {{ $own.maxReplicas }}
  advanced:
    horizontalPodAutoscalerConfig:
      # The age falls only some time after new nodes have come, and is 0 while they keep up. So both directions go in steps.
      behavior:
        scaleUp:
          policies: [{ type: Percent, value: 100, periodSeconds: 60 }]
        scaleDown:
          stabilizationWindowSeconds: 300
          policies: [{ type: Pods, value: 1, periodSeconds: 60 }]
  triggers:
    - type: prometheus
      metricType: Value
      metadata:
        serverAddress: {{ required "Name your Prometheus: --set autoscaling.prometheus=URL" $own.prometheus | quote }}
        threshold: {{ int $own.targetAgeSeconds | quote }}
        # Without a leader there is no result, and the number of nodes stays.
        ignoreNullValues: "false"
        # More nodes do not help a paused queue, or tasks that no node can run.
        query: >-
          max(
          (conclave_queue_oldest_waiting_seconds{{ $job }}
          unless on (queue) conclave_queue_paused{{ $job }} > 0
          unless on (queue, task) conclave_queue_stalled{{ $job }} > 0)
          or 0 * (conclave_queues_up{{ $job }} == 1)
          )
{{- end }}
