# Raising this adds members, and lowering it removes them; see docs/operating/kubernetes.md#scaling.
replicas: 3

# Raft groups of `replicas` pods each. More than one needs Redis Cluster clients. Before changing
# this on an installed release, see docs/operating/kubernetes.md#shards.
shards: 1
# Whether each installation and upgrade with several shards evens out their data.
rebalance: true

rollout:
  # How an upgrade or rollback replaces the pods; see docs/operating/kubernetes.md#changing-a-release.
  #   OneByOne: a Job replaces broken pods first, then one healthy pod at a time. It replaces all at
  #     once if tls.enabled or the cluster secret has changed.
  #   Together: the Job replaces all pods at once, which interrupts the service.
  #   RollingUpdate: Kubernetes replaces them by ordinal. There is no Job, not even to remove members.
  strategy: OneByOne
  # How long a Job waits for a pod before it fails.
  waitSeconds: 240

# Objects are named RELEASE-metastore. These replace `metastore` or the whole name. Do not change
# them on an installed release, because pods with other names get new volumes.
nameOverride: ""
fullnameOverride: ""
# Labels for all objects and pods.
commonLabels: {}

image:
  # Where you pushed the image built from deploy/Dockerfile.
  repository: metastore
  # Empty means the chart's appVersion.
  tag: ""
  # If set, as sha256:..., it is used instead of the tag.
  digest: ""
  pullPolicy: IfNotPresent
  pullSecrets: []

auth:
  # A Secret with the keys `password` and `cluster-secret`. If empty, the chart generates one and
  # keeps it on upgrade. Set it if you deploy with `helm template`, which generates new values each time.
  existingSecret: ""
  # A Secret whose key `users.acl` has lines of the form `user NAME RULE ...`.
  usersSecret: ""

tls:
  # TLS for Redis clients, HTTP and peers. Changing it restarts all pods at once.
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

s3:
  # BUCKET/PATH to which each pod uploads its backups and log archive. It needs backup.enabled.
  backupPath: ""
  uploadSeconds: 60
  # The backupPath of an earlier release, from which a new one restores. Remove it afterwards.
  restorePath: ""
  # The volume that holds the download, in the form of a pod's volume. Empty means an emptyDir.
  restoreVolume: {}
  # Empty means Amazon S3.
  endpoint: ""
  region: ""
  # One of rclone's S3 providers. Empty means AWS, or Other with an endpoint.
  provider: ""
  # A Secret with the keys AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY. If empty, rclone uses the
  # identity of the service account or the machine.
  existingSecret: ""
  # A Secret whose key `password` encrypts the files before they leave the pod.
  encryptionSecret: ""
  # Further variables for rclone, in the form of a container's `env`.
  extraEnv: []
  image: rclone/rclone:1.73.3
  resources:
    requests: {cpu: 50m, memory: 128Mi}
    limits: {memory: 512Mi}

prometheusRule:
  # The alerts of deploy/monitoring/alerts.yml, for this release. Needs the Prometheus Operator.
  enabled: false
  # The labels by which your Prometheus selects PrometheusRules.
  labels: {}

serviceMonitor:
  # Needs the Prometheus Operator.
  enabled: false
  interval: 15s
  # The labels by which your Prometheus selects ServiceMonitors.
  labels: {}
  # A Secret with the `username` and `password` of a user who may run INFO. Empty means `default`.
  existingSecret: ""

# Whether a pod with a damaged log is replaced without an operator. One that has lost its volume always is.
replaceEmptyMember: true

# Further options from docs/operating/options.md, such as `log-level: debug`. An option of the cluster
# changes on all pods when the first one restarts.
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
# A pod's `affinity`. The rule of antiAffinity is added to it.
affinity: {}

service:
  type: ClusterIP
  annotations: {}
  # The networks that a LoadBalancer admits.
  loadBalancerSourceRanges: []
  # Moves the HTTP port to a ClusterIP Service named NAME-http, and so off a load balancer.
  separateHttp: false

sentinel:
  # Opens port 26379, on which each pod identifies as a Sentinel.
  enabled: false

networkPolicy:
  # Admits only the release's own pods, pods with the label NAME-client=true, and those below.
  enabled: false
  # Who may use the Redis, Sentinel and HTTP ports, in the form of a NetworkPolicy's `from`.
  clients: []
  # Who may use only the HTTP port, such as Prometheus.
  httpClients: []

serviceAccount:
  create: false
  # Empty means the release's name if `create` is set, and otherwise the namespace's default.
  name: ""
  annotations: {}

# How long a pod may wait for its peers and open its data before it is restarted.
startupSeconds: 3600
# How long a deleted pod keeps running while another member is down. To end the wait earlier:
# kubectl exec POD -- touch /run/metastore/stop
stopWaitSeconds: 604800
clusterDomain: cluster.local
# Set this if pods reach each other over IPv6.
ipv6: false

# Additions to each pod, in Kubernetes' own form. The mounts are for the metastore container.
extraVolumes: []
extraVolumeMounts: []
extraContainers: []
extraInitContainers: []

podLabels: {}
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
