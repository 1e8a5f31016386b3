{{/* Most helpers take (list $ COMPONENT). */}}

{{- define "conclave.selector" -}}
app.kubernetes.io/name: conclave
app.kubernetes.io/instance: {{ (first .).Release.Name | quote }}
{{- with (last .) }}
app.kubernetes.io/component: {{ . }}
{{- end }}
{{- end }}

{{- define "conclave.metadata" -}}
{{- $ := first . -}}
name: {{ $.Release.Name }}-{{ last . }}
namespace: {{ $.Release.Namespace | quote }}
labels:
  {{- include "conclave.selector" . | nindent 2 }}
  app.kubernetes.io/managed-by: {{ $.Release.Service }}
  helm.sh/chart: {{ $.Chart.Name }}-{{ $.Chart.Version }}
{{- end }}

{{- define "conclave.cluster" -}}
{{ .Values.cluster | default (include "conclave.hasHubs" . | empty | ternary .Release.Name "default") }}
{{- end }}

{{/* The names of the servers, separated by spaces. */}}
{{- define "conclave.servers" -}}
{{- $service := printf "%s-zookeeper" .Release.Name -}}
{{- range $i := until (int .Values.zookeeper.replicas) -}}
{{ if $i }} {{ end }}{{ $service }}-{{ $i }}.{{ $service }}.{{ $.Release.Namespace }}.svc.{{ $.Values.clusterDomain }}
{{- end }}
{{- end }}

{{/* Takes an amount such as 3Gi. */}}
{{- define "conclave.mebibytes" -}}
{{ mul (regexFind "[0-9]+" . | atoi) (hasSuffix "Gi" . | ternary 1024 1) }}
{{- end }}

{{/* Takes values with `cpu`, `cpuLimit`, `memory` and `memoryRequest`. */}}
{{- define "conclave.container" -}}
{{- if and .cpuLimit (lt (float64 .cpuLimit) (float64 (.cpu | default 0.1))) -}}
  {{- fail (printf "A cpuLimit of %v is below the %v cores that its pods request" .cpuLimit (.cpu | default 0.1)) -}}
{{- end -}}
{{- if and .memoryRequest (gt (include "conclave.mebibytes" .memoryRequest | int) (include "conclave.mebibytes" .memory | int)) -}}
  {{- fail (printf "A memoryRequest of %s is above the memory limit of %s" .memoryRequest .memory) -}}
{{- end -}}
resources:
  requests: { cpu: {{ .cpu | default 0.1 | quote }}, memory: {{ .memoryRequest | default .memory }} }
  limits: { {{ with .cpuLimit }}cpu: {{ quote . }}, {{ end }}memory: {{ .memory }} }
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: { drop: [ALL] }
{{- end }}

{{/* Takes (list $ VALUES), where VALUES are those of the component. */}}
{{- define "conclave.pod" -}}
{{- $ := first . -}}
{{- $own := last . -}}
{{- with $own.serviceAccountName -}}
serviceAccountName: {{ . | quote }}
{{- else -}}
automountServiceAccountToken: false
{{- end }}
# A release with the name conclave would get variables that begin with CONCLAVE_.
enableServiceLinks: false
securityContext:
  runAsNonRoot: true
  runAsUser: {{ int $.Values.user }}
  runAsGroup: {{ int $.Values.user }}
  fsGroup: {{ int $.Values.user }}
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: { type: RuntimeDefault }
imagePullSecrets: {{ toJson $.Values.imagePullSecrets }}
nodeSelector: {{ toJson $own.nodeSelector }}
tolerations: {{ toJson $own.tolerations }}
{{- end }}

{{- define "conclave.spread" -}}
topologySpreadConstraints:
  {{- range $key := list "kubernetes.io/hostname" "topology.kubernetes.io/zone" }}
  - topologyKey: {{ $key }}
    maxSkew: 1
    whenUnsatisfiable: ScheduleAnyway
    labelSelector:
      matchLabels: {{- include "conclave.selector" $ | nindent 8 }}
  {{- end }}
{{- end }}

{{- define "conclave.separateMachines" -}}
affinity:
  podAntiAffinity:
    requiredDuringSchedulingIgnoredDuringExecution:
      - topologyKey: kubernetes.io/hostname
        labelSelector:
          matchLabels: {{- include "conclave.selector" . | nindent 12 }}
{{- end }}

{{- define "conclave.image" -}}
image: {{ .Values.image | quote }}
{{- end }}

{{/* The variables of each container of Conclave. Takes (list $ MEMORY). */}}
{{- define "conclave.env" -}}
{{- $ := first . -}}
- { name: CONCLAVE_CONNECT, value: "{{ include "conclave.servers" $ | replace " " ":2281," }}:2281" }
- { name: CONCLAVE_CLIENT_CONFIG, value: /etc/conclave/client/client.json }
- { name: CONCLAVE_CLUSTER, value: {{ include "conclave.cluster" $ | quote }} }
- { name: CONCLAVE_COMMAND, value: {{ $.Values.conclave | quote }} }
- { name: CONCLAVE_LOG_FORMAT, value: json }
- { name: NODE_OPTIONS, value: --max-old-space-size={{ div (mul (include "conclave.mebibytes" (last .)) 3) 4 }} }
{{- end }}

{{- define "conclave.mounts" -}}
- { name: client, mountPath: /etc/conclave/client, readOnly: true }
- { name: scripts, mountPath: /etc/conclave/scripts, readOnly: true }
- { name: tmp, mountPath: /tmp }
- { name: values, mountPath: /var/tmp }
{{- if .Values.store.enabled }}
- { name: store, mountPath: /store }
{{- end }}
{{- end }}

{{- define "conclave.volumes" -}}
- { name: client, secret: { secretName: {{ .Release.Name }}-client, defaultMode: 0440 } }
- { name: scripts, configMap: { name: {{ .Release.Name }}-scripts } }
- { name: tmp, emptyDir: {} }
- { name: values, emptyDir: {} }
{{- if .Values.store.enabled }}
- name: store
  persistentVolumeClaim:
    claimName: {{ .Values.store.existingClaim | default (printf "%s-store" .Release.Name) | quote }}
{{- end }}
{{- end }}

{{/* A process that starts too early ends, and Kubernetes delays each restart longer. Takes (list $ VALUES CONDITION). */}}
{{- define "conclave.wait" -}}
{{- $ := first . -}}
{{- $own := index . 1 -}}
initContainers:
  - name: wait-for-{{ last . }}
    {{- include "conclave.image" $ | nindent 4 }}
    command: [node, /etc/conclave/scripts/operate.mjs, wait-for-{{ last . }}]
    env: {{- include "conclave.env" (list $ $own.memory) | nindent 6 }}
    {{- include "conclave.container" $own | nindent 4 }}
    volumeMounts: {{- include "conclave.mounts" $ | nindent 6 }}
{{- end }}

{{/* Takes (list $ SOURCES), and adds the credentials of S3 to these sources of variables. */}}
{{- define "conclave.envFrom" -}}
{{- $sources := last . -}}
{{- with (first .).Values.store.s3.secret }}{{ $sources = prepend $sources (dict "secretRef" (dict "name" .)) }}{{ end -}}
envFrom: {{ toJson $sources }}
{{- end }}

{{/* Like conclave.pod, for a pod that uses the store. */}}
{{- define "conclave.podWithStore" -}}
{{- $ := first . -}}
{{- $account := (last .).serviceAccountName | default $.Values.store.s3.serviceAccountName -}}
{{ include "conclave.pod" (list $ (set (pick (last .) "nodeSelector" "tolerations") "serviceAccountName" $account)) }}
{{- end }}

{{- define "conclave.budget" -}}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {{- include "conclave.metadata" . | nindent 2 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "conclave.selector" . | nindent 6 }}
{{- end }}
