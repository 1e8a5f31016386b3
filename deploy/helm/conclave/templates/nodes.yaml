{{- if not (include "conclave.hasHubs" .) }}
{{- $own := .Values.nodes }}
{{- $self := list $ "nodes" }}
{{- $replicas := ternary $own.replicas "auto" (not .Values.autoscaling.enabled) }}
apiVersion: apps/v1
kind: Deployment
metadata:
  {{- include "conclave.metadata" $self | nindent 2 }}
  annotations:
    conclave/replicas: {{ printf "'%v'" $replicas }}
spec:
  {{- include "conclave.replicas" (append $self $replicas) | nindent 2 }}
  strategy:
    # Without a store, a pod that stops hands its large values over to the others.
    rollingUpdate: { maxSurge: 25%, maxUnavailable: 0 }
  selector:
    matchLabels: {{- include "conclave.selector" $self | nindent 6 }}
  template:
    metadata:
      labels: {{- include "conclave.selector" $self | nindent 8 }}
    spec:
      {{- include "conclave.podWithStore" (list $ $own) | nindent 6 }}
      {{- include "conclave.spread" $self | nindent 6 }}
      terminationGracePeriodSeconds: {{ add $own.drainSeconds 30 }}
      {{- include "conclave.wait" (list $ $own "quorum") | nindent 6 }}
      containers:
        - name: node
          {{- include "conclave.image" . | nindent 10 }}
          {{- if $own.command }}
          command: {{ toJson $own.command }}
          {{- else }}
          command: [node, {{ .Values.conclave | quote }}, join]
          args:
            - --cluster=$(CONCLAVE_CLUSTER)
            - --host=$(POD_IP)
            - --port=7000
            - --health-port=8081
            # Some versions of Node.js count the cores of the whole machine.
            - --slots={{ $own.slots | default (ceil $own.cpu) | int }}
            - --drain-timeout={{ int $own.drainSeconds }}s
            {{- range $own.tasks }}
            - {{ print "--tasks=" . | quote }}
            {{- end }}
            {{- range $own.args }}
            - {{ quote . }}
            {{- end }}
          {{- end }}
          env:
            {{- $overridden := dict }}
            {{- range $own.env }}{{ $_ := set $overridden .name true }}{{ end }}
            {{- range include "conclave.env" (list $ $own.memory) | fromYamlArray }}
            {{- if not (hasKey $overridden .name) }}
            - {{ toJson . }}
            {{- end }}
            {{- end }}
            - { name: POD_IP, valueFrom: { fieldRef: { fieldPath: status.podIP } } }
            {{- with .Values.store.s3.url | default (ternary "/store" "" .Values.store.enabled) }}
            - { name: CONCLAVE_STORE_URL, value: {{ quote . }} }
            {{- end }}
            {{- range $own.env }}
            - {{ toJson . }}
            {{- end }}
          {{- include "conclave.envFrom" (list $ $own.envFrom) | nindent 10 }}
          ports:
            - { name: links, containerPort: 7000 }
            - { name: health, containerPort: 8081 }
          # /livez does not depend on the servers, so a lost quorum restarts no pod.
          startupProbe: { httpGet: { path: /livez, port: health }, periodSeconds: 2, failureThreshold: 150 }
          livenessProbe: { httpGet: { path: /livez, port: health }, timeoutSeconds: 5, failureThreshold: 6 }
          readinessProbe: { httpGet: { path: /readyz, port: health }, periodSeconds: 5, timeoutSeconds: 5 }
          {{- include "conclave.container" $own | nindent 10 }}
          volumeMounts:
            {{- include "conclave.mounts" . | nindent 12 }}
            {{- range $own.volumeMounts }}
            - {{ toJson . }}
            {{- end }}
      volumes:
        {{- include "conclave.volumes" . | nindent 8 }}
        {{- range $own.volumes }}
        - {{ toJson . }}
        {{- end }}
---
{{ include "conclave.budget" $self }}
  # Pods that are not ready must not keep a machine from being drained.
  unhealthyPodEvictionPolicy: AlwaysAllow
{{- end }}
