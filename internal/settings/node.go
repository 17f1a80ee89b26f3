package settings

import (
	"io"
	"time"

	"github.com/spf13/pflag"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cluster"
)

// Node holds the settings of a node.
type Node struct {
	node      cluster.Config
	logLevel  string
	logFormat string

	// Only "reprise server" acts on these.
	HTTPAllow, HTTPAllowPrivate []string
	Samples, Attached           bool
	SamplesYield                bool
	SamplesPace                 time.Duration
	PayloadKey                  string
}

// NodeVariables is [Variables] for the flags of a node.
func NodeVariables() []Variable {
	flags := pflag.NewFlagSet("", pflag.ContinueOnError)
	new(Node).Flags(flags)
	return Variables(flags)
}

// Flags declares the settings. Each flag is also a variable, and a key of the configuration file; see [Read].
func (s *Node) Flags(f *pflag.FlagSet) {
	f.StringVar(&s.node.Name, "name", "", "`name` of the node; unique in the cluster, and never changed")
	f.StringVar(&s.node.DataDir, "data-dir", "", "`directory` for the data of the node; created if missing")
	f.BoolVar(&s.node.Dev, "dev", false, "run as a node for development: alone, on loopback, without time limits for breakpoints; in memory unless there is a data directory")
	f.StringVar(&s.node.APIAddr, "api-addr", client.DefaultAddress, "`address` for clients, host:port")
	f.StringVar(&s.node.PeerAddr, "peer-addr", "127.0.0.1:4002", "`address` for other nodes")
	f.StringVar(&s.node.GossipAddr, "gossip-addr", "127.0.0.1:4003", "`address` for membership, TCP and UDP")
	f.StringVar(&s.node.HTTPAddr, "http", "", "`address` for the console, the HTTP API, /metrics, /healthz, /readyz and /safe-to-stop; beyond loopback with TLS, if there are TLS files (default none)")
	f.StringVar(&s.node.Advertise, "advertise", "", "name or IP address of the `host` at which others reach this node (default: the addresses that it listens on)")
	f.StringVar(&s.node.AdvertiseAPIAddr, "advertise-api-addr", "", "`address` at which clients reach --api-addr: host, host:port or :port")
	f.StringVar(&s.node.AdvertisePeerAddr, "advertise-peer-addr", "", "`address` at which other nodes reach --peer-addr")
	f.StringVar(&s.node.AdvertiseGossipAddr, "advertise-gossip-addr", "", "`address` at which other nodes reach --gossip-addr")
	f.StringVar(&s.node.AdvertiseHTTPAddr, "advertise-http-addr", "", "`address` at which browsers reach --http, for links")
	f.BoolVar(&s.node.Pprof, "pprof", false, "serve Go profiles at the address of --http")
	f.StringSliceVar(&s.node.Join, "join", nil, "gossip `addresses` of other nodes, comma-separated")
	f.IntVar(&s.node.BootstrapExpect, "bootstrap-expect", 0, "create a new cluster when this many nodes have met; 0: only join, or wait for \"reprise cluster create\"")
	f.IntVar(&s.node.Partitions, "partitions", 0, "number of partitions of a new cluster, which only a restore can change; 0: at least 6, and more with more nodes and cores")
	f.IntVar(&s.node.Activities, "activities", 0, "how many activities run here at the same time; 0: 64 for each processor")
	f.Var((*ByteSize)(&s.node.Memory), "memory", "memory for the whole process, such as 512MiB; 0: GOMEMLIMIT, else the limit of the cgroup, else half of the machine")
	f.Var((*ByteSize)(&s.node.CatchUpDisk), "catch-up-disk", "disk space for the log that this node keeps for replicas that catch up, such as 50GB; at least 1MB, or 0: half of the free space")
	f.Var((*ByteSize)(&s.node.SnapshotRate), "snapshot-rate", "how much this node sends in a second to replicas that need a snapshot, such as 50MB; at least 1MB, or 0: no limit")
	f.DurationVar(&s.node.StopGrace, "stop-grace", cluster.DefaultStopGrace, "how long a node that stops waits for running activities; 0: not at all, except for workers with a grace of their own")
	f.DurationVar(&s.node.WorkerStepTimeout, "worker-step-timeout", 0, "how long a worker may take for a turn of an orchestration; 0: 30s")
	f.DurationVar(&s.node.WorkerActivityTimeout, "worker-activity-timeout", 0, "how long a worker may take for an activity; 0: 1h")
	f.DurationVar(&s.node.WorkerOperationTimeout, "worker-operation-timeout", 0, "how long a worker may take for an operation of an entity; 0: 10m, or ten times --worker-step-timeout if that is longer")
	f.DurationVar(&s.node.OperationWait, "operation-wait", 0, "how long an operation of an entity waits while no Go, TypeScript or Python program binds it; 0: 10m; negative: it fails at once")
	f.DurationVar(&s.node.WorkerActivityGrace, "worker-activity-grace", 0, "how long a worker may still finish an activity after it has disconnected; at least 30s, except with --dev. A node that stops waits as long for workers")
	f.StringVar(&s.node.Zone, "zone", "", "`name` of what this node can fail together with, such as eu-west-1a; replicas are spread over zones")
	f.StringToStringVar(&s.node.Labels, "label", nil, "`key=value` label, by which activities can choose their nodes; repeatable")
	f.BoolVar(&s.Samples, "samples", false, "offer the sample orchestrations hello and wordcount")
	f.StringSliceVar(&s.HTTPAllow, "http-allow", nil, "`hosts` that orchestrations may call by HTTP through this node: host, host:port, *.domain, or * for all; comma-separated")
	f.StringSliceVar(&s.HTTPAllowPrivate, "http-allow-private", nil, "private addresses, ranges or `hosts` that may be called, too: 10.1.0.0/16, stock.internal:8080")
	TLSFlags(f, &s.node.TLSCert, &s.node.TLSKey, &s.node.TLSCA)
	f.StringVar(&s.node.GossipKeyFile, "gossip-key", "", "`file` with the key that encrypts gossip: 16, 24 or 32 bytes, in base64; further lines may have keys that only decrypt")
	f.StringVar(&s.PayloadKey, "payload-key", "", "`file` with the keys for the payloads that the console shows and makes, and for those of HTTP calls and samples")
	f.BoolVar(&s.node.Insecure, "insecure", false, "listen on other addresses than loopback without TLS and without a gossip key")
	f.StringVar(&s.node.AccessFile, "access-file", "", "YAML `file` that says who may do what; changes count at once")
	f.StringVar(&s.node.AuditFile, "audit-file", "", "`file` for a record of each call that changes something; -: the log (default audit.log in --data-dir)")
	f.Var((*upgradeAfter)(&s.node.UpgradeAfter), "upgrade-after", "`time` after which the cluster finishes an upgrade by itself, so that no node can go back; never: only \"reprise cluster upgrade\" does (default 24h)")
	f.StringVar(&s.logLevel, "log-level", "info", "`debug|info|warn|error`")
	f.StringVar(&s.logFormat, "log-format", "text", "`text|json`; json: each line of the log is one object")
	f.String("config", "", "YAML `file` with settings")
	f.DurationVar(&s.SamplesPace, "samples-pace", 0, "minimum time for a batch of wordcount")
	f.BoolVar(&s.SamplesYield, "samples-yield", false, "leave the name of a sample to a worker that binds it")
	f.BoolVar(&s.Attached, "attached", false, "stop when standard input ends")
	for _, hidden := range []string{"samples-pace", "samples-yield", "attached"} {
		_ = f.MarkHidden(hidden) // the flag exists
	}
}

// TLSFlags declares the flags for PEM files, which nodes and client commands share.
func TLSFlags(f *pflag.FlagSet, cert, key, ca *string) {
	f.StringVar(cert, "tls-cert", "", "PEM `file` with the certificate of this side")
	f.StringVar(key, "tls-key", "", "PEM `file` with the private key of --tls-cert")
	f.StringVar(ca, "tls-ca", "", "PEM `file` with the authority that signed the certificates of the other side")
}

// Config checks the settings and returns the node's configuration, whose logger writes to log.
func (s *Node) Config(log io.Writer) (cluster.Config, error) {
	return s.config(log, func(flag string) string { return "--" + flag })
}

// config is [Node.Config]. Its errors call a setting what spell returns for the name of its flag.
func (s *Node) config(log io.Writer, spell func(flag string) string) (config cluster.Config, err error) {
	if !s.node.Dev && (s.node.Name == "" || s.node.DataDir == "") {
		return config, Errorf("a node needs %s and %s", spell("name"), spell("data-dir"))
	}
	if s.node.Pprof && s.node.HTTPAddr == "" {
		return config, Errorf("%s needs %s, the address at which profiles are served", spell("pprof"), spell("http"))
	}
	config = s.node
	if config.StopGrace == 0 {
		config.StopGrace = -1 // in a Config, 0 is the default
	}
	if config.Logger, err = s.logger(log, spell); err != nil {
		return config, err
	}
	if given := config.TLSCert != ""; given != (config.TLSKey != "") || given != (config.TLSCA != "") {
		return config, Errorf("TLS needs all of %s, %s and %s", spell("tls-cert"), spell("tls-key"), spell("tls-ca"))
	}
	return config, nil
}
