# The server with cert-manager, and with all optional objects.
image: registry.example.org/reprise:0.7.0
tls: {issuer: {name: our-authority, kind: ClusterIssuer}}
gossipKeySecret: keys
accessSecret: keys
settings: {samples: true, partitions: 3, label: {disk: fast, gpu: "true"}, http-allow: [a.example.org, b.example.org]}
backup: {enabled: true, encryptTo: [age1qqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqq], volumeClaim: backups, tokenSecret: backup-token}
restore: {identitySecret: backup-key}
monitoring: {enabled: true, tokenSecret: monitor-token, labels: {release: prometheus}}
