{{/* Helm applies one object after the other. So these helpers refuse what Kubernetes would refuse half-way. */}}

{{/* Takes a quantity such as 1.5Gi, which Kubernetes stores as 1536Mi. */}}
{{- define "conclave.bytes" -}}
{{- $units := dict "" 1 "m" 0.001 "k" 1e3 "M" 1e6 "G" 1e9 "T" 1e12 "P" 1e15 "Ki" 0x400 "Mi" 0x100000 "Gi" 0x40000000 "Ti" 0x10000000000 "Pi" 0x4000000000000 -}}
{{- $unit := regexFind "[a-zA-Z]*$" . -}}
{{ mulf (trimSuffix $unit .) (get $units $unit) | int64 }}
{{- end }}

{{/* The entries of `managedFields` that own a field of an object's `spec`, as JSON. Takes (list OBJECT FIELD). */}}
{{- define "conclave.owners" -}}
{{- $owners := list -}}
{{- range dig "metadata" "managedFields" list (first .) -}}
  {{- if hasKey (dig "fieldsV1" "f:spec" dict .) (print "f:" (last $)) }}{{ $owners = append $owners . }}{{ end -}}
{{- end -}}
{{ toJson $owners }}
{{- end }}

{{/* How to get rid of the release's claims that never had a volume. */}}
{{- define "conclave.unboundCure" -}}
{{- $names := list -}}
{{- range list "store" "backup" -}}
  {{- $name := print $.Release.Name "-" . -}}
  {{- if lookup "v1" "PersistentVolumeClaim" $.Release.Namespace $name | dig "status" "phase" "" | eq "Pending" }}{{ $names = append $names $name }}{{ end -}}
{{- end -}}
{{- $in := print "--namespace " .Release.Namespace -}}
The claim never had a volume, so deleting it loses nothing. Run this, and install again: helm {{ $in }} uninstall {{ .Release.Name }} --ignore-not-found && kubectl {{ $in }} delete pvc {{ join " " $names }}
{{- end }}

{{/* The same for the claims of a StatefulSet. It is empty unless all pods wait for this volume. Takes (list $ STATEFUL_SET VOLUME). */}}
{{- define "conclave.unboundPodCure" -}}
{{- $ := first . -}}
{{- $set := index . 1 -}}
{{- $volume := last . -}}
{{- $names := list -}}
{{- $isStuck := true -}}
{{- range $template := $set.spec.volumeClaimTemplates -}}
  {{- range until (int $set.spec.replicas) -}}
    {{- $name := printf "%s-%s-%d" $template.metadata.name $set.metadata.name . -}}
    {{- if lookup "v1" "PersistentVolumeClaim" $.Release.Namespace $name | dig "status" "phase" "" | eq "Pending" -}}
      {{- $names = append $names $name -}}
    {{- else if eq $template.metadata.name $volume -}}
      {{- $isStuck = false -}}
    {{- end -}}
  {{- end -}}
{{- end -}}
{{- $in := print "--namespace " $.Release.Namespace -}}
{{- if and $isStuck $names -}}
These claims never had a volume, so deleting them loses nothing. Run this, and install again: helm {{ $in }} uninstall {{ $.Release.Name }} && kubectl {{ $in }} delete pvc {{ join " " $names }}
{{- end -}}
{{- end }}

{{/* Refuses the changes that an installed claim cannot follow. Takes (list $ COMPONENT VALUES). */}}
{{- define "conclave.checkClaim" -}}
{{- $ := first . -}}
{{- $key := index . 1 -}}
{{- $own := last . -}}
{{- with lookup "v1" "PersistentVolumeClaim" $.Release.Namespace (print $.Release.Name "-" $key) -}}
  {{- $move := printf "For another volume, copy the files to a new claim, and name it in %s.existingClaim" $key -}}
  {{- if eq .status.phase "Pending" }}{{ $move = include "conclave.unboundCure" $ }}{{ end -}}
  {{- $class := .spec.storageClassName | default "" -}}
  {{- /* Nobody owns a default class. */ -}}
  {{- $isChosen := regexMatch "\"manager\":\"helm" (include "conclave.owners" (list . "storageClassName")) -}}
  {{- if and $class (ne $class ($own.storageClass | default "")) (or $own.storageClass $isChosen) -}}
    {{- fail (printf "%s.storageClass must stay '%s'. %s" $key $class $move) -}}
  {{- end -}}
  {{- if not (has $own.accessMode .spec.accessModes) -}}
    {{- fail (printf "%s.accessMode must stay %s. %s" $key (first .spec.accessModes) $move) -}}
  {{- end -}}
  {{- $size := .spec.resources.requests.storage -}}
  {{- $growth := sub (include "conclave.bytes" $own.size) (include "conclave.bytes" $size) -}}
  {{- $reason := "" -}}
  {{- if lt $growth 0 -}}
    {{- $reason = "a volume cannot shrink" -}}
  {{- else if and $growth (ne .status.phase "Bound") -}}
    {{- $reason = "its claim has no volume yet" -}}
  {{- else if and $growth (not (and $class (lookup "storage.k8s.io/v1" "StorageClass" "" $class).allowVolumeExpansion)) -}}
    {{- $reason = "its class does not allow expansion" -}}
  {{- end -}}
  {{- with $reason }}{{ fail (printf "%s.size must stay %s, because %s. %s" $key $size . $move) }}{{ end -}}
{{- end -}}
{{- end }}

{{/* A volume of each pod of a StatefulSet. Kubernetes allows no change of it. Takes (list $ COMPONENT VOLUME KEY_OF_ITS_VALUES). */}}
{{- define "conclave.claimTemplate" -}}
{{- $ := first . -}}
{{- $name := index . 2 -}}
{{- $key := last . -}}
{{- $own := index $.Values $key -}}
{{- $class := $own.storageClass | default (index $.Values (index . 1)).storageClass | default "" -}}
{{- $set := lookup "apps/v1" "StatefulSet" $.Release.Namespace (print $.Release.Name "-" (index . 1)) -}}
{{- range dig "spec" "volumeClaimTemplates" list $set -}}
  {{- if eq .metadata.name $name -}}
    {{- $advice := "a StatefulSet cannot change its volumes. See 'Change a volume' in docs/guides/kubernetes.md" -}}
    {{- if ne (get .spec "storageClassName") $class -}}
      {{- with include "conclave.unboundPodCure" (list $ $set $name) }}{{ $advice = print "a StatefulSet cannot change its volumes. " . }}{{ end -}}
      {{- fail (printf "%s.storageClass must stay '%s', because %s" $key (get .spec "storageClassName") $advice) -}}
    {{- end -}}
    {{- if ne (include "conclave.bytes" $own.size) (include "conclave.bytes" .spec.resources.requests.storage) -}}
      {{- fail (printf "%s.size must stay %s, because %s" $key .spec.resources.requests.storage $advice) -}}
    {{- end -}}
  {{- end -}}
{{- end -}}
- metadata: { name: {{ $name }} }
  spec:
    accessModes: [ReadWriteOnce]
    {{- with $class }}
    storageClassName: {{ . | quote }}
    {{- end }}
    resources:
      requests: { storage: {{ $own.size | quote }} }
{{- end }}

{{/*
The field `replicas` of a Deployment, if Helm must set it. Takes (list $ COMPONENT WANTED), where WANTED is a number or "auto".
With server-side apply, a number in a revision conflicts with an autoscaler's. But a field that loses its last owner becomes 1.
*/}}
{{- define "conclave.replicas" -}}
{{- $ := first . -}}
{{- $name := print $.Release.Name "-" (index . 1) -}}
{{- $wanted := toString (last .) -}}
{{- $installed := lookup "apps/v1" "Deployment" $.Release.Namespace $name -}}
{{- $present := dig "spec" "replicas" 1 $installed | toString -}}
{{- $owners := include "conclave.owners" (list $installed "replicas") | fromJsonArray -}}
{{- $isServerSide := false -}}
{{- $other := "" -}}
{{- $releases := list -}}
{{- range $i, $entry := dig "metadata" "managedFields" list $installed -}}
  {{- if eq .manager "helm" -}}
    {{- $isServerSide = or $isServerSide (eq .operation "Apply") -}}
  {{- else if has $entry $owners -}}
    {{- $other = .manager -}}
    {{- $releases = prepend $releases (dict "op" "remove" "path" (printf "/metadata/managedFields/%d" $i)) -}}
  {{- end -}}
{{- end -}}
{{- $isShared := and $isServerSide $other -}}
{{- if kindIs "invalid" (last .) -}}
  {{- /* With null, the user scales the Deployment. */ -}}
{{- else if eq $wanted "auto" -}}
  {{- if and $owners (not $isShared) }}replicas: {{ $present }}{{ end -}}
{{- else if and $isShared (ne $wanted $present) (ne $wanted (dig "metadata" "annotations" "conclave/replicas" $wanted $installed)) -}}
  {{- fail (printf "%s.replicas cannot become %s, because %s has scaled %s to %s. Give the number back to Helm, and upgrade again: kubectl --namespace %s patch deployment %s --type json --patch '%s'" (index . 1) $wanted $other $name $present $.Release.Namespace $name (toJson $releases)) -}}
{{- else if not (and $isShared (eq $other "kube-controller-manager")) -}}
replicas: {{ $wanted }}
{{- end -}}
{{- end }}

{{/* Identifies the public key of each certificate, as a JSON list. Takes PEM in Base64. */}}
{{- define "conclave.publicKeys" -}}
{{- $keys := list -}}
{{- range regexFindAll "BEGIN CERTIFICATE-----[^-]+" (b64dec .) -1 -}}
  {{- $der := trimPrefix "BEGIN CERTIFICATE-----" . | nospace | b64dec | printf "%x" -}}
  {{- /* In DER, a key follows the identifier of RSA, of elliptic curves or of Ed25519. */ -}}
  {{- $keys = append $keys (regexFind "(2a864886f70d010101|2a8648ce3d0201|2b6570032100).{64}" $der | default $der) -}}
{{- end -}}
{{ toJson $keys }}
{{- end }}

{{/* Running servers and clients trust only the authorities that they have loaded. Takes (list $ AUTHORITY). */}}
{{- define "conclave.checkAuthority" -}}
{{- $ := first . -}}
{{- $authority := last . -}}
{{- $installed := get (include "conclave.installed" (list $ "client") | fromJson) "ca.crt" -}}
{{- if and $installed (lookup "apps/v1" "StatefulSet" $.Release.Namespace (print $.Release.Name "-zookeeper")) -}}
  {{- $trusted := include "conclave.publicKeys" $installed | fromJsonArray -}}
  {{- $chain := include "conclave.publicKeys" (get $authority "tls.crt") | fromJsonArray -}}
  {{- $roots := include "conclave.publicKeys" (get $authority "ca.crt") | fromJsonArray | default $chain -}}
  {{- $isTrusted := false -}}
  {{- /* An intermediate authority may change below the same root. */ -}}
  {{- range has (first $chain) $roots | ternary $chain $roots }}{{ $isTrusted = or $isTrusted (has . $trusted) }}{{ end -}}
  {{- if not $isTrusted -}}
    {{- fail "secrets.authority leads to another authority than the running servers trust, which would lock all clients out. To change it, uninstall the release and install it again: the data stay" -}}
  {{- end -}}
{{- end -}}
{{- end }}

{{/* Takes the schedule of a CronJob. */}}
{{- define "conclave.checkSchedule" -}}
{{- $fields := list -}}
{{- range list "[1-5]?\\d" "1?\\d|2[0-3]" "[1-9]|[12]\\d|3[01]" "[1-9]|1[0-2]|jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec" "[0-6]|sun|mon|tue|wed|thu|fri|sat" -}}
  {{- $range := printf "([*?]|0*(%s)(-0*(%s))?)(/0*[1-9]\\d*)?" . . -}}
  {{- $fields = append $fields (printf "%s(,%s)*,?" $range $range) -}}
{{- end -}}
{{- $named := "@(yearly|annually|monthly|weekly|daily|midnight|hourly|every \\S+)" -}}
{{- if not (regexMatch (printf "^((CRON_)?TZ=\\S+ +)?(%s|(?i)%s)$" $named (join "\\s+" $fields)) (trim .)) -}}
  {{- fail (printf "backup.schedule is '%s', which is no schedule of a CronJob, such as '17 * * * *'" .) -}}
{{- end -}}
{{- end }}
