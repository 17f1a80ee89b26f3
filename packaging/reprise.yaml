# Settings of the node that the systemd unit "reprise" runs. The keys are the flags of
# "reprise server"; "reprise help server" lists them. A change needs a restart.
#
# As it is, this file is for a cluster of one node that only this machine can reach. After the
# first start, run "reprise cluster create --nodes 1". For a larger cluster, replace the file with
# one from "reprise init", or edit it.

# The name must be unique in the cluster. It cannot change after the first start.
name: n1
data-dir: /var/lib/reprise

# For clients, for other nodes, and for membership. In a larger cluster, use this machine's address.
api-addr: 127.0.0.1:4001
peer-addr: 127.0.0.1:4002
gossip-addr: 127.0.0.1:4003

# The gossip addresses of the nodes.
#join: [10.0.0.1:4003, 10.0.0.2:4003, 10.0.0.3:4003]

# Addresses other than loopback need these files. The user "reprise" must be able to read them.
#tls-cert: /etc/reprise/node.crt
#tls-key: /etc/reprise/node.key
#tls-ca: /etc/reprise/ca.crt
#gossip-key: /etc/reprise/gossip.key

# Who may do what. Without this file, every caller that can connect may do everything.
#access-file: /etc/reprise/access.yaml

# The console, the HTTP API, metrics and health checks.
#http: 127.0.0.1:4004
