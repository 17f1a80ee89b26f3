#!/bin/bash
# Sets up a production cluster as docs/deploy/setup.md says, and gives it a bad day under load:
#
#   go build -o /tmp/drill/ ./cmd/reprise ./e2e/drill
#   sudo scripts/drill.sh /tmp/drill
#
# Five nodes run in three zones behind HAProxy, one of them behind NAT. A zone is cut off, a
# node is drained and replaced, and an encrypted backup is restored. The script fails if an
# acknowledged start is lost, or if Prometheus fires other alerts than the expected ones.
#
# It takes a quarter of an hour, because the alert rules are unchanged. It needs Linux, root, and
# ip, nft, haproxy, prometheus, age-keygen, curl and jq. Each host is a network namespace
# with its own /etc and /var/lib, and without a route to the outside. Logs stay in DIRECTORY/run.
set -euo pipefail
alerts=$(realpath "$(dirname "$0")/../deploy/prometheus/alerts.yaml")
bin=$(realpath "${1:?give the directory that has the programs reprise and drill}")
PATH=$bin:$PATH
for program in reprise drill ip nft haproxy prometheus age-keygen curl jq; do
  command -v $program >/dev/null || { echo "$program is not installed" >&2; exit 1; }
done
mkdir "$bin/run"
cd "$bin/run"
run=$PWD ns=${NAMESPACE_PREFIX:-drill}- began=$(date +%s)
namespaces=()
declare -A pids

clean_up() {
  kill -KILL "${pids[@]}" 2>/dev/null || : # some may have ended already
  wait 2>/dev/null
  for name in "${namespaces[@]}"; do ip netns delete "$ns$name"; done
}
trap clean_up EXIT

say() { printf '\n== %s s: %s\n' $(($(date +%s) - began)) "$*"; }

namespace() { ip netns add "$ns$1"; namespaces+=("$1"); ip -n "$ns$1" link set lo up; }

# host NAME SWITCH NUMBER
host() {
  namespace "$1"
  ip -n "${ns}net" link add "$1" master "$2" up type veth peer name eth0 netns "$ns$1"
  ip -n "$ns$1" address add "10.99.0.$3/24" dev eth0
  ip -n "$ns$1" link set eth0 up
  echo "10.99.0.$3 $1.example.org" >>hosts
}

# enter HOST COMMAND… replaces the shell. The mounts are private to the command.
enter() {
  mkdir -p "$1/etc/reprise" "$1/lib"
  ln -sf "$run/hosts" "$1/etc/hosts"
  exec ip netns exec "$ns$1" unshare --mount sh -c \
    'mount -n --bind "$0/lib" /var/lib && mount -n --bind "$0/etc" /etc && exec "$@"' "$run/$1" "${@:2}"
}
on() { (enter "$@"); }
admin() { on office reprise "$@"; }

# start NAME HOST COMMAND…
start() { enter "${@:2}" >>"$1.log" 2>&1 & pids[$1]=$!; }
stop() {
  for name; do kill "${pids[$name]}"; done
  for name; do wait "${pids[$name]}"; unset "pids[$name]"; done
}

# start_node HOST FILES EFFECTS
start_node() {
  mkdir -p "$1/etc/reprise"
  cp "$2"/* "$1/etc/reprise"
  cp access.yaml "$1/etc/reprise"
  sed -i 's/0\.0\.0\.0/[::]/' "$1/etc/reprise/reprise.yaml"
  start "$1" "$1" env -i REPRISE_CONFIG=/etc/reprise/reprise.yaml "$bin/drill" node "$run/$3"
}

# await SECONDS COMMAND…
await() {
  local end=$((SECONDS + $1))
  until "${@:2}"; do
    ((SECONDS < end)) || { echo "gave up after $1 s: ${*:2}" >&2; return 1; }
    sleep 2
  done
}
survives_a_zone() { [[ $(admin cluster) == *"any one zone"* ]]; }
ask_prometheus() { on office curl -fsS "http://127.0.0.1:9090/api/v1/$1" "${@:2}"; }
fires() { ask_prometheus query -d "query=ALERTS{alertname=\"$1\",alertstate=\"firing\"}" | jq -e '.data.result[0]' >/dev/null; }

# scrape HOST…
scrape() { printf -- '- targets: [%s.example.org:4004]\n' "$@" >targets.new; mv targets.new targets.yaml; }

# balance HOST…
balance() {
  cat >haproxy.cfg <<END
listen reprise
    mode tcp
    bind :4001
    timeout connect 2s
    timeout client 60s
    timeout server 60s
    option redispatch
    option httpchk GET /readyz
    default-server check port 4004 check-ssl ca-file first/admin/ca.crt on-marked-down shutdown-sessions
END
  for name; do echo "    server $name $name.example.org:4001"; done >>haproxy.cfg
  # A reload: the old process ends when its connections have ended.
  start "haproxy-$SECONDS" reprise haproxy -f haproxy.cfg ${balancer:+-sf $balancer}
  balancer=$!
}

say "make the network"
namespace net
ip -n "${ns}net" link add core up type bridge
for zone in a b c; do
  ip -n "${ns}net" link add "zone-$zone" up type bridge
  ip -n "${ns}net" link add "uplink-$zone" master core up type veth peer name "downlink-$zone"
  ip -n "${ns}net" link set "downlink-$zone" master "zone-$zone" up
done
host n1 zone-a 1; host n2 zone-b 2; host n3 zone-c 3; host n4 zone-a 4; host n6 zone-b 6
host r1 zone-a 11; host r2 zone-b 12; host r3 zone-c 13
host reprise core 100; host office core 101
# The name of n5 leads to a router, which forwards its four ports.
host router zone-b 5
sed -i s/router/n5/ hosts
namespace n5
ip -n "${ns}router" link add inside up type veth peer name eth0 netns "${ns}n5"
ip -n "${ns}router" address add 192.168.5.1/24 dev inside
ip -n "${ns}n5" address add 192.168.5.2/24 dev eth0
ip -n "${ns}n5" link set eth0 up
ip -n "${ns}n5" route add 10.99.0.0/24 via 192.168.5.1
on router sh -c 'echo 1 >/proc/sys/net/ipv4/ip_forward'
on router nft -f - <<END
table ip nat {
  chain in { type nat hook prerouting priority -100; iifname eth0 meta l4proto { tcp, udp } th dport 4001-4004 dnat to 192.168.5.2; }
  chain out { type nat hook postrouting priority 100; oifname eth0 masquerade; }
}
END

say "set up the cluster"
reprise init n{1..5}.example.org --zones a,b,c,a,b --load-balancer reprise.example.org --dir first >init.log
reprise init r{1..3}.example.org --zones a,b,c --load-balancer reprise.example.org --dir second >>init.log
# Both clusters have the same callers.
cp first/n1/access.yaml .
for caller in shop:operate prometheus:metrics backup:backup; do
  printf '  - {name: %s, token: "%s", roles: {"*": %s}}\n' \
    "${caller%:*}" "$(reprise token create --file "${caller%:*}.token")" "${caller#*:}"
done >>access.yaml
for name in n{1..5}; do start_node "$name" "first/$name" effects; done
. first/admin/env
admin cluster create --nodes 5 --timeout 2m
balance n{1..5}
export REPRISE_ADDRESS=reprise.example.org:4001 REPRISE_GIVEN_ADDRESSES_ONLY=true
cat {first,second}/admin/ca.crt >ca.crt
cat >prometheus.yaml <<END
rule_files: [$alerts]
global: {evaluation_interval: 15s}
scrape_configs:
  - job_name: reprise
    scrape_interval: 15s
    scheme: https
    tls_config: {ca_file: ca.crt}
    authorization: {credentials_file: prometheus.token}
    file_sd_configs: [{files: [targets.yaml]}]
END
scrape n{1..5}
start prometheus office prometheus --config.file prometheus.yaml --storage.tsdb.path metrics --web.listen-address 127.0.0.1:9090
await 120 survives_a_zone
await 60 admin list
admin cluster
start load office env REPRISE_TOKEN_FILE=shop.token drill load starts
sleep 30 # Prometheus sees a healthy cluster first

say "cut zone a off"
admin cluster safe-to-stop --zone a
# At first, the load balancer and Prometheus still reach the zone.
for name in n1 n4; do
  on $name nft 'table ip cut { chain in { type filter hook input priority 0; ip saddr { 10.99.0.2, 10.99.0.3, 10.99.0.5 } drop; }; chain out { type filter hook output priority 0; ip daddr { 10.99.0.2, 10.99.0.3, 10.99.0.5 } drop; }; }'
done
sleep 20
ip -n "${ns}net" link set uplink-a down
for name in n1 n4; do on $name nft delete table ip cut; done
await 420 fires RepriseNodeDown
sleep 30 # the other zones make third replicas meanwhile
admin cluster

say "connect zone a again"
ip -n "${ns}net" link set uplink-a up
await 300 survives_a_zone
admin cluster

say "replace n2 with n6"
admin cluster drain n2 --timeout 2m
admin cluster safe-to-stop n2 --wait --timeout 2m
stop n2
rm -r first/n2
reprise init --add n6=n6.example.org --zones b --dir first >>init.log
start_node n6 first/n6 effects
balance n1 n{3..6}
scrape n1 n{3..6}
await 60 on office curl -fs --cacert ca.crt https://n6.example.org:4004/readyz
admin cluster remove n2
await 300 survives_a_zone
admin cluster

say "back up, and restore with a pause"
age-keygen -o backup.key
cp starts starts-before-backup
REPRISE_TOKEN_FILE=backup.token admin backup --to backups --keep 7 --encrypt-to "$(age-keygen -y backup.key)"
admin backup verify backups --identity backup.key
if grep -rl order- backups; then echo "the backup has IDs in plain text" >&2; exit 1; fi
on r1 reprise restore --from backups --identity backup.key --name n1 --data-dir /var/lib/reprise
for i in 1 2 3; do start_node "r$i" "second/n$i" effects-after-restore; done
scrape n1 n{3..6} r{1..3}
restored() { REPRISE_ADDRESS=r1.example.org:4001 REPRISE_TLS_CA=ca.crt "$@"; }
await 300 restored survives_a_zone
restored admin cluster
sleep 30 # all timers in the backup become due

say "check the first cluster, and stop it"
stop load
on office drill check starts effects
stop n1 n{3..6}
if [[ -s effects-after-restore ]]; then echo "the paused cluster has run activities" >&2; exit 1; fi

say "resume the restored cluster, and check it"
restored admin cluster resume
restored on office drill check starts-before-backup effects effects-after-restore
await 420 fires RepriseClusterDown

say "alerts, with the first and the last second"
ask_prometheus query_range -d "query=ALERTS{alertstate=\"firing\"}&start=$began&end=$(($(date +%s) + 5))&step=5" |
  jq -r --argjson began "$began" '.data.result[] | [.metric.alertname,
    .metric.peer // .metric.instance // "-", .values[0, -1][0] - $began] | join(" ")' | sort | tee alerts
diff <(cut -d' ' -f1,2 alerts) - <<END
RepriseClusterDown -
RepriseNodeDown n1
RepriseNodeDown n4
END
say "passed"
