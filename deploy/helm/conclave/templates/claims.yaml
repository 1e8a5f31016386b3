{{- range $name := list "store" "backup" }}
{{- $own := index $.Values $name }}
{{- if and (eq $name "backup") (include "conclave.hasHubs" $) }}
  {{- /* All hubs mount this volume, as they mount the store. */}}
  {{- $own = deepCopy $own }}
  {{- $_ := set $own "enabled" (and (eq (include "conclave.hubBackups" $) "/backups") (not (include "conclave.hasOwnBackups" $))) }}
  {{- $_ := set $own "accessMode" $.Values.store.accessMode }}
  {{- $_ := set $own "storageClass" ($own.storageClass | default $.Values.store.storageClass) }}
{{- end }}
{{- if and $own.enabled (not $own.existingClaim) }}
{{- include "conclave.checkClaim" (list $ $name $own) }}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  {{- include "conclave.metadata" (list $ $name) | nindent 2 }}
  annotations:
    helm.sh/resource-policy: keep
spec:
  accessModes: [{{ $own.accessMode }}]
  {{- with $own.storageClass }}
  storageClassName: {{ . | quote }}
  {{- end }}
  resources:
    requests: { storage: {{ $own.size | quote }} }
{{- end }}
{{- end }}
