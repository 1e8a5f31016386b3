{{- if not (include "conclave.hasHubs" .) }}
{{- $own := .Values.gateway }}
{{- $self := list $ "gateway" }}
apiVersion: v1
kind: Service
metadata: {{- include "conclave.metadata" $self | nindent 2 }}
spec:
  selector: {{- include "conclave.selector" $self | nindent 4 }}
  ports:
    - { name: https, port: 8443, targetPort: https, appProtocol: https }
---
apiVersion: apps/v1
kind: Deployment
metadata:
  {{- include "conclave.metadata" $self | nindent 2 }}
  annotations:
    conclave/replicas: {{ printf "'%v'" $own.replicas }}
spec:
  {{- include "conclave.replicas" (append $self $own.replicas) | nindent 2 }}
  selector:
    matchLabels: {{- include "conclave.selector" $self | nindent 6 }}
  template:
    metadata:
      labels: {{- include "conclave.selector" $self | nindent 8 }}
    spec:
      {{- include "conclave.podWithStore" (list $ $own) | nindent 6 }}
      {{- include "conclave.spread" $self | nindent 6 }}
      {{- include "conclave.wait" (list $ $own "cluster") | nindent 6 }}
      containers:
        - name: gateway
          {{- include "conclave.image" . | nindent 10 }}
          command: [node, {{ .Values.conclave | quote }}, dashboard]
          args:
            - --cluster=$(CONCLAVE_CLUSTER)
            - {{ print "--host=" $own.listenAddress | quote }}
            - --port=8443
            - --tls-cert=/etc/conclave/tls/tls.crt
            - --tls-key=/etc/conclave/tls/tls.key
            - --tokens=/etc/conclave/tokens/tokens.json
          env:
            {{- include "conclave.env" (list $ $own.memory) | nindent 12 }}
            - { name: CONCLAVE_CERTIFICATES, value: /etc/conclave/certificates }
          {{- include "conclave.envFrom" (list $ list) | nindent 10 }}
          ports:
            - { name: https, containerPort: 8443 }
          startupProbe: { httpGet: { path: /livez, port: https, scheme: HTTPS }, periodSeconds: 2, failureThreshold: 150 }
          livenessProbe: { httpGet: { path: /livez, port: https, scheme: HTTPS }, timeoutSeconds: 5, failureThreshold: 6 }
          readinessProbe: { httpGet: { path: /readyz, port: https, scheme: HTTPS }, periodSeconds: 5, timeoutSeconds: 5 }
          lifecycle:
            # The Service still sends requests for a moment after a pod is told to stop.
            preStop: { exec: { command: [node, -e, "setTimeout(() => {}, 5000)"] } }
          {{- include "conclave.container" $own | nindent 10 }}
          volumeMounts:
            {{- include "conclave.mounts" . | nindent 12 }}
            - { name: tls, mountPath: /etc/conclave/tls, readOnly: true }
            - { name: tokens, mountPath: /etc/conclave/tokens, readOnly: true }
            - { name: certificates, mountPath: /etc/conclave/certificates, readOnly: true }
      volumes:
        {{- include "conclave.volumes" . | nindent 8 }}
        - { name: tls, secret: { secretName: {{ .Release.Name }}-gateway, defaultMode: 0440 } }
        - { name: tokens, secret: { secretName: {{ .Release.Name }}-tokens, defaultMode: 0440 } }
        # For the metrics of their expiry. The gateway gets none of the servers' keys.
        - name: certificates
          projected:
            sources:
              {{- range list "zookeeper" "quorum" }}
              - secret:
                  name: {{ $.Release.Name }}-{{ . }}
                  items: [{ key: tls.crt, path: {{ . }}.crt }, { key: ca.crt, path: {{ . }}-authority.crt }]
              {{- end }}
---
{{ include "conclave.budget" $self }}
  unhealthyPodEvictionPolicy: AlwaysAllow
{{- end }}
