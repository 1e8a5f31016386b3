# Three replicas of the quick start's service, on the hubs of the Helm release `shop`. docs/guides/kubernetes.md has the steps.
apiVersion: apps/v1
kind: Deployment
metadata: { name: shop }
spec:
  replicas: 3
  strategy:
    rollingUpdate: { maxSurge: 1, maxUnavailable: 0 }
  selector:
    matchLabels: { app.kubernetes.io/name: shop }
  template:
    metadata:
      labels: { app.kubernetes.io/name: shop }
    spec:
      # This covers the preStop hook, and then Conclave's shutdown timeout of 25 s.
      terminationGracePeriodSeconds: 35
      automountServiceAccountToken: false
      # A Service with the name conclave would add variables that begin with CONCLAVE_.
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        runAsGroup: 1000
        seccompProfile: { type: RuntimeDefault }
      # Spread the replicas of each version, so that a lost node takes only one.
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: { app.kubernetes.io/name: shop }
          matchLabelKeys: [pod-template-hash]
      containers:
        - name: shop
          image: registry.example.com/shop:1
          # Start Node.js directly, because a shell would not forward SIGTERM.
          command: [node, --import, tsx, app.ts]
          env:
            - { name: PORT, value: '3000' }
            - name: CONCLAVE_CONNECT
              valueFrom: { secretKeyRef: { name: shop-app, key: url } }
          ports:
            - { name: http, containerPort: 3000 }
          # Probe a route that needs neither the leader nor the hub. A new replica waits up to 150 s for the hub.
          startupProbe: { httpGet: { path: /version, port: http }, periodSeconds: 2, failureThreshold: 90 }
          readinessProbe: { httpGet: { path: /version, port: http }, periodSeconds: 5, timeoutSeconds: 5 }
          livenessProbe: { httpGet: { path: /version, port: http }, timeoutSeconds: 5, failureThreshold: 6 }
          # Keep serving until every load balancer has noticed that the pod is terminating.
          lifecycle:
            preStop: { exec: { command: [sleep, '5'] } }
          # There is no CPU limit, because a throttled process can lose its session.
          resources:
            requests: { cpu: 100m, memory: 512Mi }
            limits: { memory: 512Mi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: tmp, mountPath: /tmp }
      volumes:
        - { name: tmp, emptyDir: {} }
---
# A drain evicts one replica at a time, and waits until its successor is ready.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: { name: shop }
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app.kubernetes.io/name: shop }
---
apiVersion: v1
kind: Service
metadata: { name: shop }
spec:
  # This Service also forwards internal routes such as /gather. Publish it only through a proxy that filters paths.
  type: ClusterIP
  selector: { app.kubernetes.io/name: shop }
  ports:
    - { name: http, port: 80, targetPort: http, appProtocol: http }
