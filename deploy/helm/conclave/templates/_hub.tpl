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

{{/* The store of the hubs: a URL of S3, the path of the volume, or nothing. */}}
{{- define "conclave.hubStore" -}}
{{ .Values.store.s3.url | default (ternary "/store" "" (not (empty .Values.store.enabled))) }}
{{- end }}

{{/*
Not empty if each hub has a second volume for backups. Backups fill their volume, so they never share that of the data.
A StatefulSet cannot change its volumes, so an installed StatefulSet decides. A recreated StatefulSet keeps these volumes, also with a store.
*/}}
{{- define "conclave.hasOwnBackups" -}}
{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace (print .Release.Name "-hub") -}}
  {{- if gt (len .spec.volumeClaimTemplates) 1 }}true{{ end -}}
{{- else -}}
  {{- $isBound := lookup "v1" "PersistentVolumeClaim" $.Release.Namespace (print "backups-" $.Release.Name "-hub-0") | dig "status" "phase" "" | eq "Bound" -}}
  {{- if and (or $isBound (not (include "conclave.hubStore" $))) (eq (include "conclave.hubBackups" $) "/backups") (not $.Values.backup.existingClaim) }}true{{ end -}}
{{- end -}}
{{- end }}

{{/* Refuses to drop a store, and to add a shared volume by accident, as an upgrade without --reuse-values would. */}}
{{- define "conclave.checkHubStore" -}}
{{- $set := lookup "apps/v1" "StatefulSet" .Release.Namespace (print .Release.Name "-hub") -}}
{{- /* The pods outlive a StatefulSet that was deleted to change a volume. */ -}}
{{- $pod := dig "spec" "template" dict $set | default (lookup "v1" "Pod" .Release.Namespace (print .Release.Name "-hub-0")) -}}
{{- if dig "metadata" "deletionTimestamp" "" $pod }}{{ $pod = dict }}{{ end -}}
{{- $hadStore := dig "spec" "containers" list $pod | toJson | contains "\"--store=" -}}
{{- $phase := lookup "v1" "PersistentVolumeClaim" .Release.Namespace (print .Release.Name "-store") | dig "status" "phase" "" -}}
{{- if include "conclave.hubStore" . -}}
  {{- if and $pod (not $hadStore) .Values.store.enabled (not .Values.store.storageClass) (not .Values.store.existingClaim) -}}
    {{- fail "These hubs have no store, so pass --reuse-values or --set store.enabled=false. To add a store on a volume, name its class in store.storageClass" -}}
  {{- end -}}
{{- else if or $hadStore (has $phase (list "Bound" "Lost")) -}}
  {{- $cure := eq $phase "Pending" | ternary (print ". " (include "conclave.unboundCure" .)) "" -}}
  {{- fail (print "Hubs need a store once they have had one: set store.s3.url, or leave store.enabled on" $cure) -}}
{{- else if and (eq (include "conclave.hubBackups" .) "/backups") (not .Values.backup.existingClaim) (not (include "conclave.hasOwnBackups" .)) -}}
  {{- fail "These hubs have no volumes for backups, and a StatefulSet cannot change its volumes. See 'Change a volume' in docs/guides/kubernetes.md" -}}
{{- end -}}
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
