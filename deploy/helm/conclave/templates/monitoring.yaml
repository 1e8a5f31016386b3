{{- $own := .Values.monitoring }}
{{- if $own.podMonitor }}
{{- $self := list $ (include "conclave.hasHubs" . | empty | ternary "gateway" "hub") }}
---
# A ServiceMonitor could miss the gateway when it matters most: without a quorum, the gateway is not ready.
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  {{- include "conclave.metadata" $self | nindent 2 }}
  {{- with $own.labels }}{{ toYaml . | nindent 4 }}{{ end }}
spec:
  selector:
    matchLabels: {{- include "conclave.selector" $self | nindent 6 }}
  podMetricsEndpoints:
    - path: /api/v1/metrics
      interval: 15s
      {{- if include "conclave.hasHubs" . }}
      port: http
      authorization:
        credentials: { name: {{ .Release.Name }}-prometheus, key: token }
      {{- else }}
      port: https
      scheme: https
      authorization:
        credentials: { name: {{ .Release.Name }}-tokens, key: prometheus }
      tlsConfig:
        serverName: {{ .Release.Name }}-gateway
        ca:
          secret: { name: {{ .Release.Name }}-gateway, key: ca.crt }
      {{- end }}
{{- end }}
{{- with $own.rules }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  {{- include "conclave.metadata" (list $ "alerts") | nindent 2 }}
  {{- with $own.labels }}{{ toYaml . | nindent 4 }}{{ end }}
spec: {{- nindent 2 . }}
{{- end }}
{{- with $own.dashboard }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "conclave.metadata" (list $ "dashboard") | nindent 2 }}
    grafana_dashboard: "1"
data:
  conclave.json: {{ toJson . }}
{{- end }}
