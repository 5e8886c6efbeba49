# The image of `make image`.
image:
  repository: localhost/wirepaxos
  tag: devel
  pullPolicy: IfNotPresent
imagePullSecrets: []

# The name of the StatefulSet, the client Service and the Secret. Default: RELEASE-paxoskv.
fullnameOverride: ""
clusterDomain: cluster.local

# The number of pods. Raise it at any time. Read docs/kubernetes.md before you lower it.
replicas: 3

# A Secret of yours with `password` and `cluster.key`. Default: the chart generates one.
existingSecret: ""

# A volume needs 3.5 times the size of the data, and 200 MB.
storage:
  size: 4Gi
  className: "" # the cluster's default

# Set no CPU limit: a leader that is throttled gets replaced.
resources:
  requests:
    cpu: 250m
  limits:
    memory: 2Gi
# --max-memory, as a share of the memory limit. The rest is for garbage, checkpoints and replies.
maxMemoryPercent: 33

# More flags of `paxoskv serve`, such as --hold-level. They win over the chart's.
extraArgs: []
# For files that those flags name, such as a certificate.
extraVolumes: []
extraVolumeMounts: []

# How long a deleted pod goes on serving and voting, while the Service sends new clients elsewhere.
# Keep it at the time for which the cluster's DNS caches an address, or more: until then two pods
# that were restarted before this one may not have found each other.
stopDelaySeconds: 30

# spread: pods share a node only if every node has one. required: they never do. preferred: they
# also do if the other nodes are full, so one machine may hold a majority of the volumes.
antiAffinity: spread
nodeSelector: {}
tolerations: []
priorityClassName: ""
podAnnotations: {}

# These pass the Pod Security Standard "restricted".
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile:
    type: RuntimeDefault
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities:
    drop: [ALL]

# Both need the Prometheus Operator. The labels are those that your Prometheus selects.
serviceMonitor:
  enabled: false
  interval: 15s
  labels: {}
alerts:
  enabled: false
  labels: {}

# See values-afxdp.yaml.
afxdp:
  macs: []
