{{- if .Values.networkPolicy.enabled }}
{{- $own := .Values.networkPolicy }}
{{- $release := dict "podSelector" (dict "matchLabels" (include "conclave.selector" (list $ "") | fromYaml)) }}
{{- $labelled := dict "podSelector" (dict "matchLabels" (dict (print "conclave-client/" .Release.Name) "true")) }}
{{- $clients := concat (list $release $labelled) $own.clients }}
{{- $servers := dict "podSelector" (dict "matchLabels" (include "conclave.selector" (list $ "zookeeper") | fromYaml)) }}
{{- $gatewayClients := prepend $own.gatewayClients $labelled }}
{{- with .Values.monitoring.namespace }}
  {{- $gatewayClients = append $gatewayClients (dict "namespaceSelector" (dict "matchLabels" (dict "kubernetes.io/metadata.name" .))) }}
{{- end }}
{{- /* Probes come from the pod's own machine, which no policy blocks. */}}
{{- $rules := dict
  "zookeeper" (dict "2281" $clients "2888" (list $servers) "3888" (list $servers))
  "nodes" (dict "7000" $clients)
  "gateway" (dict "8443" $gatewayClients)
}}
{{- if include "conclave.hasHubs" . }}
  {{- if .Values.autoscaling.enabled }}
    {{- $keda := dict "kubernetes.io/metadata.name" (.Values.autoscaling.namespace | default "keda") }}
    {{- $gatewayClients = append $gatewayClients (dict "namespaceSelector" (dict "matchLabels" $keda)) }}
  {{- end }}
  {{- /* The URL's secret protects port 7000, so applications of this namespace need no label. */}}
  {{- $ports := dict "7000" (prepend $own.clients (dict "podSelector" dict)) "7001" $gatewayClients }}
  {{- range list "7010" "7011" "7012" "7013" }}{{ $_ := set $ports . (list $release) }}{{ end }}
  {{- $rules = dict "hub" $ports }}
{{- end }}
{{- range $name, $ports := $rules }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {{- include "conclave.metadata" (list $ $name) | nindent 2 }}
spec:
  podSelector:
    matchLabels: {{- include "conclave.selector" (list $ $name) | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    {{- range $port, $peers := $ports }}
    - ports: [{ port: {{ $port }} }]
      from: {{- toYaml $peers | nindent 8 }}
    {{- end }}
{{- end }}
{{- end }}
