# Three nodes on one machine, with Prometheus and Grafana. ../README.md says how to start them.
name: reprise

x-reprise: &reprise
  image: ${IMAGE:?see deploy/README.md}
  pull_policy: never # no registry has the image
  cap_drop: [ALL]
  # There is no read_only, because Compose copies the configs into the container.
  configs:
    - {source: access, target: /etc/reprise/access.yaml}
    - {source: token, target: /etc/reprise/admin.token}

x-node: &node
  <<: *reprise
  environment:
    REPRISE_JOIN: n1:4003,n2:4003,n3:4003
    REPRISE_INSECURE: "true" # no TLS, so publish ports only on 127.0.0.1
    REPRISE_ACCESS_FILE: /etc/reprise/access.yaml
    REPRISE_SAMPLES: "true"
    REPRISE_TOKEN_FILE: /etc/reprise/admin.token # for commands in the container
  healthcheck: # The image has no shell and no curl. A list needs this node, and a leader for each partition.
    test: [CMD, reprise, list, --limit, "1", --given-addresses-only, --timeout, 5s]
    interval: 10s
    timeout: 10s
    start_period: 1m
  mem_limit: 1g # the node takes its budget from this
  stop_grace_period: 45s # 15 seconds more than --stop-grace, and than the 30 that workers get
  restart: unless-stopped

services:
  n1:
    <<: *node
    command: [server, --name, n1, --advertise, n1, --advertise-http-addr, "127.0.0.1:4004"]
    ports: ["127.0.0.1:4001:4001", "127.0.0.1:4004:4004"]
    volumes: ["n1:/var/lib/reprise"]
  n2:
    <<: *node
    command: [server, --name, n2, --advertise, n2, --advertise-http-addr, "127.0.0.1:4014"]
    ports: ["127.0.0.1:4011:4001", "127.0.0.1:4014:4004"]
    volumes: ["n2:/var/lib/reprise"]
  n3:
    <<: *node
    command: [server, --name, n3, --advertise, n3, --advertise-http-addr, "127.0.0.1:4024"]
    ports: ["127.0.0.1:4021:4001", "127.0.0.1:4024:4004"]
    volumes: ["n3:/var/lib/reprise"]

  # Creates the cluster, and ends. If the nodes have one, it changes nothing.
  create:
    <<: *reprise
    command: [cluster, create, --nodes, "3", --address, "n1:4001,n2:4001,n3:4001", --token-file, /etc/reprise/admin.token, --timeout, 2m]
    depends_on: [n1, n2, n3]

  prometheus:
    image: prom/prometheus:v3.5.0
    configs:
      - {source: token, target: /etc/prometheus/reprise.token}
    volumes:
      - ./prometheus.yml:/etc/prometheus/prometheus.yml:ro,z
      - ../prometheus/alerts.yaml:/etc/prometheus/alerts.yaml:ro,z
      - prometheus:/prometheus
    ports: ["127.0.0.1:9090:9090"]
    healthcheck:
      test: [CMD, wget, -q, -O, /dev/null, "http://127.0.0.1:9090/-/ready"]
      interval: 10s
      start_period: 1m
    depends_on: # "up --wait" fails if a service ends that nothing waits for
      create: {condition: service_completed_successfully}
    restart: unless-stopped

  grafana:
    image: grafana/grafana:12.3.1
    environment:
      GF_AUTH_ANONYMOUS_ENABLED: "true" # everybody may look
      GF_SECURITY_ADMIN_PASSWORD: ${TOKEN:?see deploy/README.md}
      GF_DASHBOARDS_DEFAULT_HOME_DASHBOARD_PATH: /etc/grafana/dashboards/reprise.json
    volumes:
      - ./grafana-datasources.yaml:/etc/grafana/provisioning/datasources/reprise.yaml:ro,z
      - ./grafana-dashboards.yaml:/etc/grafana/provisioning/dashboards/reprise.yaml:ro,z
      - ../grafana/dashboard.json:/etc/grafana/dashboards/reprise.json:ro,z
      - grafana:/var/lib/grafana
    ports: ["127.0.0.1:3000:3000"]
    healthcheck:
      test: [CMD, wget, -q, -O, /dev/null, "http://127.0.0.1:3000/api/health"]
      interval: 10s
      start_period: 2m
    restart: unless-stopped

# The users of the containers could not read a private file of the host, so these come from variables.
configs:
  access:
    content: |
      callers:
        - {name: admin, token: "${TOKEN_HASH:?see deploy/README.md}", roles: {"*": administer}}
  token:
    content: ${TOKEN:?see deploy/README.md}

# A new volume gets the owner of its directory in the image, who is not root.
volumes: {n1: {}, n2: {}, n3: {}, prometheus: {}, grafana: {}}
