{{/*
Not empty if the release has three hubs. Each release of the 0.4.0 chart has `image`, so it keeps its nodes and servers.
With --reuse-values, such a release lacks all newer values, including `hub`.
*/}}
{{- define "conclave.hasHubs" -}}
{{ if not .Values.image }}true{{ end }}
{{- end }}

{{/* Where the hubs keep their backups: a URL of S3, the path of the volume, or nothing. */}}
{{- define "conclave.hubBackups" -}}
{{ if .Values.backup.enabled }}{{ .Values.hub.backupUrl | default (ternary "" .Values.store.s3.url (not (empty .Values.backup.existingClaim))) | default "/backups" }}{{ end }}
{{- end }}

{{/* Turns hexadecimal digits into Base64url. Three digits make two characters. */}}
{{- define "conclave.base64url" -}}
{{- $alphabet := splitList "" "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_" -}}
{{- $text := "" -}}
{{- range regexFindAll "..." (print . "00") -1 -}}
  {{- $bits := int (print "0x" .) -}}
  {{- $text = print $text (index $alphabet (div $bits 64)) (index $alphabet (mod $bits 64)) -}}
{{- end -}}
{{ trunc (div (add (mul (len .) 2) 2) 3 | int) $text }}
{{- end }}

{{/* A new CONCLAVE_HUB_KEY. Helm makes a P-256 key in the format SEC 1, and a fixed prefix turns that into PKCS #8. */}}
{{- define "conclave.newHubKey" -}}
{{- $sec1 := regexReplaceAll "-----.*-----" (genPrivateKey "ecdsa") "" | nospace | b64dec -}}
{{ include "conclave.base64url" (printf "308193020100301306072a8648ce3d020106082a8648ce3d0301070479%x" $sec1) }}
{{- end }}

{{/* The pin of such a key: the SHA-256 of its SubjectPublicKeyInfo. The key ends with the 65 bytes of its public point. */}}
{{- define "conclave.pin" -}}
{{- $point := replace "-" "+" . | replace "_" "/" | b64dec | trunc -65 -}}
{{ include "conclave.base64url" (print (b64dec "MFkwEwYHKoZIzj0CAQYIKoZIzj0DAQcDQgA=") $point | sha256sum) }}
{{- end }}
