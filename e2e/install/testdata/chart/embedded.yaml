# A user's service with given certificates, and with the values that the chart only passes on.
image: registry.example.org/reprise:0.7.0
embedded: {image: "registry.example.org/shop:1", command: [/usr/bin/shop], args: [Hello], ports: {shop: 8080}}
tls: {secret: certificates}
gossipKeySecret: keys
accessSecret: keys
settings: {partitions: 3}
backup:
  enabled: true
  plain: true
  volumeClaim: backups
  tokenSecret: backup-token
  serviceAccountName: backup
  env: [{name: AWS_REGION, value: eu-west-1}]
  envFrom: [{secretRef: {name: s3-keys, optional: true}}]
memory: 512Mi
cpu: 2
spread: hosts
storage: {size: 1Ti, className: fast}
service: {type: LoadBalancer, annotations: {example.org/internal: "true"}}
imagePullSecrets: [{name: registry}]
env: [{name: GOMAXPROCS, value: "8"}]
envFrom: [{configMapRef: {name: shop, optional: true}}]
volumes: [{name: cache, emptyDir: {}}]
volumeMounts: [{name: cache, mountPath: /var/cache/shop}]
podLabels: {team: shop}
podAnnotations: {example.org/owner: shop}
priorityClassName: system-cluster-critical
serviceAccountName: shop
nodeSelector: {kubernetes.io/os: linux}
tolerations: [{key: storage, operator: Exists}]
affinity:
  nodeAffinity:
    preferredDuringSchedulingIgnoredDuringExecution:
      - {weight: 1, preference: {matchExpressions: [{key: fast, operator: Exists}]}}
