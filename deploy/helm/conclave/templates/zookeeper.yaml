{{- if not (include "conclave.hasHubs" .) }}
{{- $own := .Values.zookeeper }}
{{- $self := list $ "zookeeper" }}
{{- $name := printf "%s-zookeeper" .Release.Name }}
{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
  {{- $installed := index .metadata.annotations "conclave/servers" }}
  {{- if ne $installed (toString $own.replicas) }}
    {{- fail (printf "zookeeper.replicas must stay %s, because old and new servers could form two quorums. Restore a backup into a new release instead" $installed) }}
  {{- end }}
{{- else }}
  {{- /* This Secret outlives a release, as the volumes do, and lists its servers. */}}
  {{- $client := get (include "conclave.installed" (list $ "client") | fromJson) "client.json" | b64dec }}
  {{- $before := regexFindAll (printf "%s-[0-9]+[.]" $name) $client -1 | len }}
  {{- if and .Values.secrets.create $before (ne $before (int $own.replicas)) (ne $before (int $own.formerReplicas)) }}
    {{- fail (printf "zookeeper.replicas was %d in the last installation, whose volumes may remain. Keep that number, or follow 'Change the number of servers' in docs/guides/without-a-hub/kubernetes-nodes.md" $before) }}
  {{- end }}
{{- end }}
apiVersion: v1
kind: ConfigMap
metadata: {{- include "conclave.metadata" $self | nindent 2 }}
data:
  zoo.cfg: | {{- include "conclave.zooCfg" . | nindent 4 }}
  {{- (.Files.Glob "scripts/*.sh").AsConfig | nindent 2 }}
---
apiVersion: v1
kind: Service
metadata: {{- include "conclave.metadata" $self | nindent 2 }}
spec:
  clusterIP: None
  # Servers become ready only after they have found each other.
  publishNotReadyAddresses: true
  selector: {{- include "conclave.selector" $self | nindent 4 }}
  ports:
    - { name: client, port: 2281 }
    - { name: quorum, port: 2888 }
    - { name: election, port: 3888 }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "conclave.metadata" $self | nindent 2 }}
  annotations:
    conclave/servers: {{ $own.replicas | quote }}
spec:
  serviceName: {{ $name }}
  {{- /* A server reads its settings and certificates only at its start. */}}
  {{- $settings := print (include "conclave.zooCfg" .) (.Files.Glob "scripts/*.sh").AsConfig | sha256sum }}
  {{- $annotations := dict "conclave/settings" $settings "conclave/certificates" (toString .Values.secrets.generation) }}
  {{- include "conclave.quorumPods" (list $ "zookeeper" $own.replicas $annotations (include "conclave.zookeeperPod" . | trim)) | nindent 2 }}
  volumeClaimTemplates: {{- include "conclave.claimTemplate" (list $ "zookeeper" "data" "zookeeper") | nindent 4 }}
---
{{ include "conclave.budget" $self }}
{{- end }}

{{- define "conclave.zookeeperPod" -}}
{{- $own := .Values.zookeeper }}
{{- $self := list $ "zookeeper" }}
{{- $name := printf "%s-zookeeper" .Release.Name }}
{{- include "conclave.pod" (list $ $own) | nindent 0 }}
{{- include "conclave.spread" $self | nindent 0 }}
{{- if $own.separateMachines }}{{ include "conclave.separateMachines" $self | nindent 0 }}{{ end }}
containers:
  - name: zookeeper
    image: {{ $own.image | quote }}
    command: [bash, /etc/zookeeper/config/start-zookeeper.sh]
    args:
      - -Xmx{{ div (mul (include "conclave.mebibytes" $own.memory) 2) 3 }}m
      - -XX:+ExitOnOutOfMemoryError
      # A pod that restarts has another address.
      - -Dsun.net.inetaddr.ttl=2
      - -Dsun.net.inetaddr.negative.ttl=1
      - -cp
      - {{ $own.classPath | quote }}
    env:
      - { name: POD_NAME, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
    ports:
      - { name: client, containerPort: 2281 }
      - { name: quorum, containerPort: 2888 }
      - { name: election, containerPort: 3888 }
    # The port opens when the data is loaded, and stays open without a quorum.
    startupProbe: { tcpSocket: { port: client }, periodSeconds: 5, failureThreshold: 120 }
    livenessProbe: { tcpSocket: { port: client }, periodSeconds: 20, timeoutSeconds: 5, failureThreshold: 6 }
    readinessProbe:
      exec: { command: [bash, /etc/zookeeper/config/is-serving.sh] }
      timeoutSeconds: 5
    {{- include "conclave.container" $own | nindent 4 }}
    volumeMounts:
      - { name: data, mountPath: /data }
      - { name: config, mountPath: /etc/zookeeper/config, readOnly: true }
      - { name: server, mountPath: /etc/zookeeper/server, readOnly: true }
      - { name: quorum, mountPath: /etc/zookeeper/quorum, readOnly: true }
      - { name: tmp, mountPath: /tmp }
volumes:
  - { name: config, configMap: { name: {{ $name }} } }
  - { name: server, secret: { secretName: {{ $name }}, defaultMode: 0440 } }
  - { name: quorum, secret: { secretName: {{ .Release.Name }}-quorum, defaultMode: 0440 } }
  # It has copies of the keys.
  - { name: tmp, emptyDir: { medium: Memory, sizeLimit: 64Mi } }
{{- end }}
