{{- if and (not (include "conclave.hasHubs" .)) .Values.secrets.create }}
{{- $authority := dict }}
{{- with .Values.secrets.authority }}
  {{- $authority = (lookup "v1" "Secret" $.Release.Namespace .).data }}
  {{- if not $authority }}
    {{- fail (printf "secrets.authority names the Secret %s, which is not in the namespace %s" . $.Release.Namespace) }}
  {{- end }}
{{- else }}
  {{- $authority = include "conclave.authority" (list $ "authority") | fromJson }}
  {{- include "conclave.secret" (list $ "authority" $authority) }}
{{- end }}
{{- include "conclave.checkAuthority" (list $ $authority) }}

{{- $quorumAuthority := include "conclave.authority" (list $ "quorum-authority") | fromJson }}
{{- include "conclave.secret" (list $ "quorum-authority" $quorumAuthority) }}
{{- $quorum := include "conclave.certificate" (list $ "quorum" $quorumAuthority list) | fromJson }}
{{- include "conclave.secret" (list $ "quorum" $quorum) }}

{{- $servers := include "conclave.servers" . | splitList " " }}
{{- $zookeeper := include "conclave.certificate" (list $ "zookeeper" $authority $servers) | fromJson }}
{{- include "conclave.secret" (list $ "zookeeper" $zookeeper) }}

{{- $service := printf "%s-gateway" .Release.Name }}
{{- $inNamespace := printf "%s.%s" $service .Release.Namespace }}
{{- $names := list "localhost" $service $inNamespace (print $inNamespace ".svc") (print $inNamespace ".svc." .Values.clusterDomain) }}
{{- $gateway := include "conclave.certificate" (list $ "gateway" $authority (concat $names .Values.gateway.hostNames)) | fromJson }}
{{- include "conclave.secret" (list $ "gateway" $gateway) }}

{{- $password := get (include "conclave.installed" (list $ "client") | fromJson) "password" | b64dec | default (randAlphaNum 40) }}
{{- $client := include "conclave.certificate" (list $ "client" $authority list) | fromJson }}
{{- $config := dict
  "connect" (print (join ":2281," $servers) ":2281")
  "auth" (list (dict "scheme" "digest" "auth" (print "conclave:" $password)))
  "tls" (dict "ca" "ca.crt" "cert" "tls.crt" "key" "tls.key")
}}
{{- $_ := set $client "password" (b64enc $password) }}
{{- $_ := set $client "client.json" (toJson $config | b64enc) }}
{{- include "conclave.secret" (list $ "client" $client) }}

{{- $installed := include "conclave.installed" (list $ "tokens") | fromJson }}
{{- $data := dict }}
{{- $tokens := .Values.gateway.tokens }}
{{- range $name, $scope := dict "operator" "operate" "prometheus" "figures" }}
  {{- $token := get $installed $name | b64dec | default (randAlphaNum 40) }}
  {{- $_ := set $data $name (b64enc $token) }}
  {{- $tokens = append $tokens (dict "name" $name "scope" $scope "sha256" (sha256sum $token)) }}
{{- end }}
{{- $_ := set $data "tokens.json" (dict "tokens" $tokens | toJson | b64enc) }}
{{- include "conclave.secret" (list $ "tokens" $data) }}
{{- end }}
