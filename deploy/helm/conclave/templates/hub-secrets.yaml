{{- if and (include "conclave.hasHubs" .) .Values.secrets.create }}
{{- $hub := include "conclave.installed" (list $ "hub") | fromJson }}
{{- $key := get $hub "CONCLAVE_HUB_KEY" | b64dec | default (include "conclave.newHubKey" .) }}
{{- $address := printf "%s-hub.%s.svc:7000" .Release.Name .Release.Namespace }}

{{- $access := list }}
{{- range $name, $scope := dict "app" "work" "operator" "operate" "prometheus" "figures" }}
  {{- $data := include "conclave.installed" (list $ $name) | fromJson }}
  {{- if not $data }}
    {{- $token := randAlphaNum 40 }}
    {{- $url := printf "conclave://%s:%s@%s?key=%s" $name $token $address (include "conclave.pin" $key) }}
    {{- $data = dict "url" (b64enc $url) "token" (b64enc $token) }}
  {{- end }}
  {{- $access = append $access (printf "%s:%s:sha256=%s" $name $scope (get $data "token" | b64dec | sha256sum)) }}
  {{- include "conclave.secret" (list $ $name $data) }}
{{- end }}

{{- /* Each new generation is one step of a change: first NEW,OLD, and then NEW. */}}
{{- $secret := get $hub "CONCLAVE_HUB_SECRET" | b64dec | default (randAlphaNum 48) }}
{{- $generation := int .Values.secrets.generation | toString | b64enc }}
{{- if ne $generation (get $hub "GENERATION" | default $generation) }}
  {{- with (lookup "apps/v1" "StatefulSet" .Release.Namespace (print .Release.Name "-hub")).status }}
    {{- if ne (get . "currentRevision") (get . "updateRevision") }}
      {{- fail "secrets.generation can change only after all hubs have restarted: wait with 'kubectl rollout status'" }}
    {{- end }}
  {{- end }}
  {{- $secret = contains "," $secret | ternary (splitList "," $secret | first) (print (randAlphaNum 48) "," $secret) }}
{{- end }}
{{- include "conclave.secret" (list $ "hub" (dict
  "CONCLAVE_HUB_SECRET" (b64enc $secret)
  "CONCLAVE_HUB_KEY" (b64enc $key)
  "CONCLAVE_HUB_ACCESS" (join "," $access | b64enc)
  "GENERATION" $generation
)) }}
{{- end }}
