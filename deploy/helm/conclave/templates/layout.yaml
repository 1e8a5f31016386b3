{{- /* This file only refuses values. */}}
{{- $hasHubs := include "conclave.hasHubs" . }}
{{- if gt (len .Release.Name) 40 }}
  {{- fail "The name of the release must have at most 40 characters, because it is part of the names of pods" }}
{{- end }}
{{- if and .Values.image (.Values.hub).image }}
  {{- fail "Set either hub.image for three hubs, or image for nodes on an ensemble. To change a release, restore its backup into a new one" }}
{{- end }}
{{- $other := print .Release.Name (empty $hasHubs | ternary "-hub" "-zookeeper") }}
{{- if or (lookup "apps/v1" "StatefulSet" .Release.Namespace $other) (lookup "v1" "PersistentVolumeClaim" .Release.Namespace (printf "data-%s-0" $other)) }}
  {{- fail (printf "The data of this release are in %s, which needs the value %s. To change that, restore a backup into a release with another name" $other (empty $hasHubs | ternary "hub.image" "image")) }}
{{- end }}
{{- if $hasHubs }}
  {{- if not (.Values.hub).image }}
    {{- fail "Name the image of deploy/hub/Dockerfile: --set hub.image=REPOSITORY:TAG" }}
  {{- end }}
  {{- range $name, $isSet := dict "secrets.authority" .Values.secrets.authority "restore.backup" .Values.restore.backup "gateway.tokens" .Values.gateway.tokens "nodes.command" .Values.nodes.command "backup.schedule" (ne .Values.backup.schedule "17 * * * *") }}
    {{- if $isSet }}{{ fail (printf "%s does not apply to hubs: see docs/guides/kubernetes.md" $name) }}{{ end }}
  {{- end }}
{{- end }}
