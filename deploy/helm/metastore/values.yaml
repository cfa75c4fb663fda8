# Raising this adds members. Before lowering it, see docs/operating/kubernetes.md.
replicas: 3

# Raft groups of `replicas` pods each. More than one needs Redis Cluster clients. Before changing
# this on an installed release, see docs/operating/kubernetes.md#shards.
shards: 1
# Whether each installation and upgrade with several shards evens out their data.
rebalance: true

image:
  # Where you pushed the image built from deploy/Dockerfile.
  repository: metastore
  # Empty means the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
  pullSecrets: []

auth:
  # A Secret with the keys `password` and `cluster-secret`. If empty, the chart generates one and
  # keeps it on upgrade. Set it if you deploy with `helm template`, which generates new values each time.
  existingSecret: ""

tls:
  # TLS for Redis clients, HTTP and peers. Changing it needs a restart of all pods at once.
  enabled: false
  # A Secret with the keys `tls.crt`, `tls.key` and `ca.crt`.
  existingSecret: ""
  # Whether clients need a certificate. Probes never do.
  authClients: true

persistence:
  # Before changing this on an installed release, see docs/operating/kubernetes.md#enlarging-the-volumes.
  size: 10Gi
  # Empty means the default class.
  storageClass: ""

backup:
  # Scheduled backups on a second volume. `config` can set backup-interval and backup-keep.
  enabled: false
  # Also archive every write there, for point-in-time recovery.
  logArchive: true
  # A ReadWriteMany claim for all pods. If empty, each pod gets a claim of this size and class.
  existingClaim: ""
  size: 20Gi
  storageClass: ""

serviceMonitor:
  # Needs the Prometheus Operator.
  enabled: false
  interval: 15s
  # The labels by which your Prometheus selects ServiceMonitors.
  labels: {}
  # A Secret with the `username` and `password` of a user who may run INFO. Empty means `default`.
  existingSecret: ""

# Whether a pod that has lost its volume rejoins without an operator.
replaceEmptyMember: true

# Further options from docs/operating/options.md, such as `log-level: debug`.
config: {}
# Further variables, in the form of a container's `env`.
extraEnv: []

# The default cache sizes and command budget are shares of the memory limit.
resources:
  requests:
    cpu: 500m
    memory: 2Gi
  limits:
    memory: 2Gi

antiAffinity:
  # If false, pods may share a machine, and its failure can then stop the cluster.
  required: true
  topologyKey: kubernetes.io/hostname

service:
  type: ClusterIP
  annotations: {}

# How long a pod may wait for its peers and open its data before it is restarted.
startupSeconds: 3600
# How long a deleted pod keeps running while another member is down. To end the wait earlier:
# kubectl exec POD -- touch /run/metastore/stop
stopWaitSeconds: 604800
clusterDomain: cluster.local
# Set this if pods reach each other over IPv6.
ipv6: false

podAnnotations: {}
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 10001
  runAsGroup: 10001
  fsGroup: 10001
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile:
    type: RuntimeDefault
nodeSelector: {}
tolerations: []
priorityClassName: ""
