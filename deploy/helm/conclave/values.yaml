# Three hubs, to which your applications connect. docs/guides/kubernetes.md has the steps.
hub:
  # Required: an image from deploy/hub/Dockerfile.
  image: ''
  cpu: 0.5
  # Only for a quota on limits.cpu, like each `cpuLimit`. Be generous: a throttled process can lose its session.
  cpuLimit: null
  # The request and the limit. The limits of the cluster follow from it.
  memory: 2Gi
  # A lower request, for a cluster that stays small. Kubernetes may evict a hub that uses more.
  memoryRequest: null
  # Each hub's volume holds an hour of writes, and one backup on its way to S3.
  size: 20Gi
  storageClass: ''
  # Such as s3://other-bucket/shop. Default: store.s3.url, or else the volume of `backup`.
  backupUrl: ''
  backupEvery: 1h
  # More flags of `conclave hub`, such as [--worker-timeout=1m].
  args: []
  envFrom: []
  # Of the dashboard. Write '::' where pods have only IPv6 addresses.
  listenAddress: 0.0.0.0
  # With false, hubs may share a machine, and its loss may stop the cluster.
  separateMachines: true
  nodeSelector: {}
  tolerations: []

# In the place of hub.image: your image from deploy/Dockerfile. The chart then runs it as nodes on an ensemble, without hubs.
# Only then do `nodes`, `zookeeper`, `gateway` and `restore` apply. See docs/guides/without-a-hub/kubernetes-nodes.md.
image: ''
imagePullSecrets: []
# Conclave's command, from the working folder of the image.
conclave: node_modules/conclave/bin/conclave.js
# The name of the cluster. Default: `default` with hubs, and otherwise the name of the release.
cluster: ''
# The user and the group of all pods. Both the image of Node.js and that of ZooKeeper have this user.
user: 1000
clusterDomain: cluster.local

nodes:
  replicas: 3
  # The task modules in your image.
  tasks: [./tasks.js]
  # More flags of `conclave join`, such as [--queue, mails=20].
  args: []
  # Runs your own program instead of `conclave join`, such as [node, worker.js].
  command: []
  # More variables. NODE_OPTIONS replaces the chart's limit of the heap.
  env: []
  envFrom: []
  # The requested cores. A node has one slot for each, unless you set `slots`.
  cpu: 2
  cpuLimit: null
  slots: null
  # The request and the limit. The heap gets three quarters. The default holds the leader of a cluster at all its limits.
  memory: 3Gi
  # How long a pod that stops lets its running tasks finish.
  drainSeconds: 10
  # Default: the namespace's own account, without its token.
  serviceAccountName: ''
  volumes: []
  volumeMounts: []
  nodeSelector: {}
  tolerations: []

# Scales by the slots that the work could use. Needs KEDA. See docs/reference/rules/scaling.md.
autoscaling:
  enabled: false
  # The slots of one pod. With nodes, the default is `nodes.slots`.
  slots: null
  # With hubs: the Deployment of your workers, in this namespace.
  deployment: ''
  # With hubs: the queues of those workers. Default: all queues, and jobs.
  queues: []
  # With hubs: KEDA's namespace, for the network policy.
  namespace: keda
  # With nodes: a Prometheus that scrapes the gateway, such as http://prometheus-operated.monitoring:9090.
  prometheus: ''
  # The gateway's label `job` in Prometheus. Default: the one that `monitoring.podMonitor` gives it.
  job: ''
  # 0 needs hubs.
  minReplicas: 3
  maxReplicas: 20

zookeeper:
  image: zookeeper:3.9.6
  # From the working folder of the image. The image also needs bash and openssl.
  classPath: /conf:lib/*
  # 3 servers survive the loss of one, and 5 the loss of two. An upgrade cannot change the number.
  replicas: 3
  # Confirms a new installation with another number of servers. See "Change the number of servers" in the guide.
  formerReplicas: 0
  cpu: 1
  cpuLimit: null
  # The request and the limit. The heap gets two thirds. The default holds one cluster at all its limits.
  memory: 6Gi
  size: 20Gi
  storageClass: ''
  # With false, servers may share a machine, and its loss may end the quorum.
  separateMachines: true
  nodeSelector: {}
  tolerations: []

gateway:
  replicas: 2
  cpu: 0.1
  cpuLimit: null
  memory: 512Mi
  # Write '::' where pods have only IPv6 addresses.
  listenAddress: 0.0.0.0
  # More names for its certificate.
  hostNames: []
  # More tokens, such as { name: shop, scope: add, queues: [mails], sha256: HASH }. The chart makes `operator` and `prometheus`.
  tokens: []
  nodeSelector: {}
  tolerations: []

# Long backlogs, old outcomes, and inputs and results of more than 256 KiB go to a volume that all pods share, or to S3.
store:
  # Whether there is a volume. With S3, it is only needed until its content has moved.
  # New hubs also run with neither. They then need only ReadWriteOnce volumes, and one `conclave hub bootstrap`.
  enabled: true
  size: 50Gi
  # A class that many machines can mount at once, such as NFS.
  storageClass: ''
  accessMode: ReadWriteMany
  existingClaim: ''
  s3:
    # It applies only to a cluster without a store. `conclave store set` moves a store.
    # Such as s3://bucket/shop?region=eu-west-1, or s3://bucket/shop?endpoint=https://s3.example.com.
    url: ''
    # A Secret with the keys AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY.
    secret: ''
    # Or an account with a role for the bucket. The nodes use it unless they have their own.
    serviceAccountName: ''

# Hubs use `enabled`, `keep` and the volume. They share it with the store's access mode, and by default with its class.
# Without a store, each hub has its own volume of this size, by default with the class of `hub`.
backup:
  enabled: true
  schedule: '17 * * * *'
  # How many backups stay, if the volume holds that many.
  keep: 48
  cpuLimit: null
  memory: 2Gi
  size: 100Gi
  # Choose storage that does not fail together with that of the servers.
  storageClass: ''
  accessMode: ReadWriteOnce
  existingClaim: ''

# What `kubectl create job restore --from=cronjob/RELEASE-restore` restores. Setting these values restores nothing.
restore:
  backup: ''
  # Flags of `conclave restore`, such as [--force, --paused].
  args: []

secrets:
  # With false, you provide the Secrets. Tools that only render the chart, such as Argo CD, need that.
  create: true
  # A Secret of the type kubernetes.io/tls with your own authority. Default: a new authority.
  authority: ''
  # How long new certificates are valid.
  days: 730
  # Raise this number to renew the certificates, or for each step of a change of the hubs' secret.
  generation: 1

# Pods of this namespace with the label conclave-client/RELEASE=true may always connect. Each list takes peers of a NetworkPolicy.
networkPolicy:
  enabled: true
  # Who else may reach the servers and the nodes. Hubs admit their whole namespace, and these.
  clients: []
  # Who else may reach the gateway, or the dashboard of the hubs.
  gatewayClients: []

monitoring:
  # Prometheus may reach the gateway from this namespace.
  namespace: monitoring
  # For the Prometheus Operator.
  podMonitor: false
  # The labels by which your Prometheus selects the PodMonitor and the rules.
  labels: {}
  # Pass --set-file monitoring.rules=deploy/monitoring/alerts.yaml to one release for each Prometheus.
  rules: ''
  # Pass --set-file monitoring.dashboard=deploy/monitoring/dashboard.json for Grafana's sidecar.
  dashboard: ''
