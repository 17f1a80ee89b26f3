# docs/deploy/kubernetes.md and docs/reference/helm-chart.md show how to use these values.
# All Secrets are in the namespace of the release.

# The image of Reprise, with its tag. No registry has it, so push it to yours: docs/start/install.md.
image: ""
imagePullPolicy: IfNotPresent
imagePullSecrets: [] # such as [{name: registry}]

# The name of the StatefulSet and of the Service. Nodes are called NAME-0, NAME-1 and so on, so never change it.
# Empty: the name of the release.
fullnameOverride: ""

replicas: 3

# "helm install" lets a job create the cluster. "helm template", which Argo CD uses, cannot tell a first installation
# from lost volumes, so it has no such job: run "reprise cluster create" once.
# true adds the job there, too, and false leaves it out everywhere.
# createCluster: true
# For the pod of that job.
create:
  podLabels: {}
  podAnnotations: {}
  volumes: []
  volumeMounts: []
  priorityClassName: ""
  serviceAccountName: ""
  resources: {} # empty: it requests 10m and 64Mi, and may use 256Mi

# Runs your own program in the pods. It must call embedded.ConfigFromEnvironment. The jobs still use the image of Reprise.
embedded:
  image: ""
  command: []
  args: []
  ports: {} # further TCP ports of the Service, such as {shop: 8080}

# Runs your Go workers in a Deployment. The program must read the variables that docs/deploy/kubernetes.md lists.
workers:
  image: "" # empty: no workers
  command: []
  args: []
  taskHub: default
  # A Secret whose key "token" has a token with the role work, or operate if the code declares schedules.
  tokenSecret: ""
  # Instead: the audience for a token of serviceAccountName. The access file must name the issuer of Kubernetes.
  tokenAudience: ""
  replicas: 2 # without autoscaling
  # More than the worker's own grace, in which it finishes its activities. That is 15 s by default.
  terminationGraceSeconds: 30
  env: []
  envFrom: []
  readinessProbe: {} # with one that asks the worker, the rollout of a bad release stops
  serviceAccountName: ""
  resources:
    requests: {cpu: 500m, memory: 512Mi}
    limits: {memory: 512Mi}
  goMemLimitPercent: 0 # sets GOMEMLIMIT to this share of the limit, such as 75; 0: not set
  spread: none # zones or hosts: pods prefer to spread evenly over these
  maxUnavailable: "" # makes a disruption budget, such as 1 or 25%
  affinity: {}
  podLabels: {}
  podAnnotations: {}
  volumes: []
  volumeMounts: []
  priorityClassName: ""
  # With autoscaling from zero, each installation and upgrade runs a worker as a job, to declare schedules and queues.
  declare:
    enabled: true
    stopAfterSeconds: 120 # then a program that still runs gets SIGTERM
    # In addition to those of the workers, for example to keep the proxy of a service mesh out.
    podLabels: {}
    podAnnotations: {}
  # A ScaledObject of KEDA. It needs monitoring.enabled.
  autoscaling:
    enabled: false
    prometheus: "" # such as http://prometheus-operated.monitoring.svc:9090
    minReplicas: 0
    maxReplicas: 20
    workPerPod: 50 # instances and attempts that wait or run
    cooldownSeconds: 300 # without work, until the last worker stops
    names: "" # a regular expression for the names that these workers run; empty: all of the task hub

# Give either issuer or secret.
tls:
  # An issuer of cert-manager that signs a certificate for each pod, such as {name: our-authority, kind: ClusterIssuer}.
  issuer: {}
  # Further names for these certificates. localhost is for "kubectl port-forward".
  dnsNames: [localhost]
  # A Secret with ca.crt, and with NAME-0.crt, NAME-0.key and so on for each pod.
  secret: ""
  # A Secret whose ca.crt counts instead: if the issuer gives none, or while you replace the authority.
  caSecret: ""
  # Each node can read only its own key. With issuer, that needs the csi-driver of cert-manager.
  # With secret, you must restart the pods after a renewal.
  ownKeyOnly: false
# A Secret with gossip.key.
gossipKeySecret: ""
# A Secret with access.yaml. It may be the same one.
accessSecret: ""
# Further keys of that Secret that access.yaml names as files, such as [console.secret] for single sign-on.
accessFiles: []
# Runs without TLS and without a gossip key. Without accessSecret, whoever reaches a pod may do everything.
insecure: false

# An upgrade alone cannot change these two. See "Grow the disks" in docs/deploy/kubernetes.md.
storage:
  size: 20Gi
  className: "" # empty: the default class

memory: 1Gi # request and limit of each pod, in Mi or Gi
cpu: 500m # request
cpuLimit: "" # of nodes, and of workers and jobs whose resources have none; empty: no limit

# How long a node that stops waits for its own activities, and for those of workers. Workers get at least 30.
stopGraceSeconds: 15
workerActivityGraceSeconds: 30

# zones: pods must spread evenly over zones, and prefer different machines. Machines without a zone get no pod.
# hosts: pods must spread evenly over machines. none: no rule.
spread: zones
# The field of the pod that has its zone. Kubernetes sets this label from version 1.35 on.
zoneField: metadata.labels['topology.kubernetes.io/zone']

# Further flags of "reprise server", such as {partitions: 24, log-level: debug, http-allow: [api.example.org]}.
settings:
  log-format: json

service:
  type: ClusterIP
  annotations: {}

# An Ingress for each host that you name. They need accessSecret.
ingress:
  className: ""
  api: {host: "", tlsSecret: "", annotations: {}} # gRPC; without tlsSecret, the controller shows its own certificate
  console: {host: "", tlsSecret: "", annotations: {}} # also the HTTP API

# Lets only the pods of the release, and the peers that you list, reach the nodes.
networkPolicy:
  # Without this, there is a policy as soon as you set anything below. true alone admits only the pods of the release.
  # enabled: true
  clients: [] # for port 4001 and embedded.ports, such as [{podSelector: {}}] for this namespace
  console: [] # for port 4004: the console, the HTTP API and Prometheus
  limitEgress: false # all pods of the release reach only the nodes, port 53, and what egress allows
  egress: [] # rules, such as [{ports: [{port: 443}]}]

backup:
  # You must choose, except for a trial with insecure. false: the loss of the volumes loses everything.
  # enabled: true
  schedule: "17 3 * * *"
  # Give either to, such as s3://my-bucket/orders or azblob://my-container/orders, or the name of a PersistentVolumeClaim.
  to: ""
  volumeClaim: ""
  keep: 7
  # Give either public keys of age, or plain: true. Whoever can read a plain backup sees all inputs and results.
  encryptTo: []
  plain: false
  args: [] # such as [--keep-daily-for=30d]
  # A Secret whose key "token" has a token with the role backup.
  tokenSecret: ""
  # Instead: the audience for a token of serviceAccountName. The access file must name the issuer of Kubernetes.
  tokenAudience: ""
  # A backup that takes longer fails. The next one uses what it has copied.
  timeoutSeconds: 21600
  # These also count for a restore.
  podLabels: {}
  podAnnotations: {}
  volumes: []
  volumeMounts: []
  priorityClassName: ""
  env: []
  envFrom: [] # such as [{secretRef: {name: s3-keys}}]
  serviceAccountName: ""
  resources:
    requests: {cpu: 100m, memory: 256Mi}

# Runs no node, but fills the volume of the first one from the location of the backups.
restore:
  enabled: false
  backup: "" # the ID of a backup or of a cluster; empty: the newest, if the location has only one cluster
  identitySecret: "" # a Secret whose key "identity" has the private key of age
  partitions: 0 # 0: as in the backup
  stillFrozen: false # the backup is of a frozen cluster, and no cluster has done its work since
  resume: false # run at once, without "reprise cluster resume"; the old cluster must have stopped

# Objects for the Prometheus Operator.
monitoring:
  enabled: false # a ServiceMonitor
  interval: 15s
  # A Secret whose key "token" has a token with the role metrics.
  tokenSecret: ""
  # Makes a PrometheusRule: --set-file monitoring.rules=deploy/prometheus/alerts.yaml
  rules: ""
  labels: {} # those by which your Prometheus selects both objects

# For the pods of the nodes.
env: []
envFrom: []
volumes: []
volumeMounts: []
podLabels: {}
podAnnotations: {}
affinity: {}
priorityClassName: ""
serviceAccountName: "" # empty: the pods get no token for Kubernetes

# For all pods, also those of workers and jobs.
common:
  labels: {} # also for all other objects of the chart
  podLabels: {}
  podAnnotations: {}
  volumes: []
  volumeMounts: []
  priorityClassName: ""
nodeSelector: {}
tolerations: []
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
securityContext:
  readOnlyRootFilesystem: true
  allowPrivilegeEscalation: false
  capabilities: {drop: [ALL]}
