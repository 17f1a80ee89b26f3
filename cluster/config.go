package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"os"
	"runtime"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/reprise-run/reprise/cluster/internal/archive"
	"github.com/reprise-run/reprise/cluster/internal/member/control"
	"github.com/reprise-run/reprise/cluster/internal/member/gossip"
	"github.com/reprise-run/reprise/cluster/internal/member/local"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/executor"
	"github.com/reprise-run/reprise/internal/layout"
	"github.com/reprise-run/reprise/internal/parse"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/internal/thinfs"
	"github.com/reprise-run/reprise/partition/leader"
	"github.com/reprise-run/reprise/raftlog"
)

// Config configures a node. Name and DataDir are needed. With Dev, nothing is needed. A node without PeerAddr and
// GossipAddr stays alone, and opens no port for other nodes.
type Config struct {
	// Name is the node's name. It is unique in its cluster and never changes.
	Name string
	// DataDir is the node's directory. It is created.
	DataDir string
	// Dev makes a node for development. It and its workers may stand at a breakpoint for any time, and no code is
	// quarantined after a crash. It listens only on loopback, and never meets another node. Without a DataDir, its data
	// is in memory. Other nodes refuse its directory, and it refuses theirs. See docs/develop/debugging.md.
	//
	// Memory without a DataDir counts as a disk of 2 GiB: when it is nearly full, nothing new can start. The node
	// has one partition by default. If it stands at a breakpoint itself, workers in other processes lose their
	// connection after some seconds, and their current turns run again.
	Dev bool

	// APIAddr is where clients reach the node (host:port). [Start] only tells it to the other
	// nodes. The caller serves it, or package embedded does. If it is empty there, only programs of the same user may call.
	APIAddr string
	// PeerAddr is where nodes reach each other (TCP).
	PeerAddr string
	// GossipAddr is where membership is exchanged (TCP and UDP).
	GossipAddr string
	// HTTPAddr is where the node serves [Node.HTTPHandler]: on loopback over plain HTTP, elsewhere
	// with TLS if there are TLS files. If it is empty, the caller can still serve that.
	HTTPAddr string
	// Advertise is the host at which others reach all listeners: a name or an IP address. If it is empty,
	// each listener advertises its own address, and one on [::] or 0.0.0.0 an address of this machine.
	Advertise string
	// These replace it for one listener: "host", "host:port" or ":port". See docs/deploy/proxies.md.
	AdvertiseAPIAddr, AdvertisePeerAddr, AdvertiseGossipAddr, AdvertiseHTTPAddr string
	// Pprof also serves Go's profiles there, under /debug/pprof.
	Pprof bool
	// Console returns the pages that the node serves there under /console/. Package embedded sets it. It is
	// called during the start, and may only use the node's methods Access and ClientTLS. Nil: no console.
	Console func(*Node) (http.Handler, error)
	// WrapHTTP returns what the node serves at HTTPAddr, given its own pages. It is called during the start.
	// If it is nil, package embedded sets it to add the HTTP API.
	WrapHTTP func(n *Node, pages http.Handler) http.Handler
	// Join holds the gossip addresses of some other nodes. It is needed only for the first
	// start, because the node remembers the addresses of all others.
	Join []string
	// BootstrapExpect is how many nodes create a new cluster together. With 0, a node creates
	// one alone if Join is empty, and otherwise only joins one, or waits for [Admin.CreateCluster]. With 1,
	// it creates one alone when every address of Join has answered, and no cluster is there. So a wrong
	// address does not make it a cluster of its own. With a negative value, it waits even without Join, as
	// "reprise server" does: an empty DataDir may be a volume that is not mounted.
	BootstrapExpect int
	// Partitions is how many partitions a new cluster gets; 0 is [DefaultPartitions]. The
	// number of an existing cluster never changes.
	Partitions int

	// TLSCert, TLSKey and TLSCA are PEM files for TLS. The certificate must have the URI
	// reprise://node/NAME, with the name of the node. The node reads the files again when they
	// change. docs/deploy/certificates.md shows how to make and renew them.
	TLSCert, TLSKey, TLSCA string
	// GossipKey encrypts gossip: 16, 24 or 32 bytes.
	GossipKey []byte
	// GossipKeyFile is a file with such keys instead, one a line, in base64. The first one encrypts,
	// and all decrypt. The node reads the file again when it changes.
	GossipKeyFile string
	// Insecure allows addresses other than loopback without TLS and a gossip key. Without an access
	// file, everybody who reaches the node may then do everything.
	Insecure bool

	// AccessFile says who may do what; see docs/deploy/access-control.md. The node follows its changes. If it is
	// empty, a client certificate allows everything, and callers without one may use only addresses
	// on loopback.
	AccessFile string
	// AuditFile gets a record of each call that changes something. "-" is Logger. If it is empty,
	// [Start] keeps no records; package embedded writes them to audit.log in DataDir.
	AuditFile string

	// UpgradeAfter is for how long all nodes must know a newer format level until the cluster
	// rises to it by itself. After that, no node can go back to the older release. 0 is a day. With a
	// negative value, it rises only by [Admin.UpgradeCluster]. The leader of the system group decides,
	// so give all nodes the same value.
	//
	// A node without peers does not wait: it rises when it starts, unless the value is negative. With any value, a cluster
	// below the level of the previous release rises to that one at once.
	UpgradeAfter time.Duration

	// Zone names what this node can fail together with, such as a data center or a rack. With three zones, no
	// partition has two replicas in one. Give all nodes a zone, or none. See docs/deploy/zones.md.
	Zone string
	// Labels describe the node. An activity can demand labels of the node that runs it. See
	// [history.ValidateLabels] for their bounds.
	Labels map[string]string
	// Activities is how many activities run here at a time; 0 is 64 for each
	// processor that Go uses.
	Activities int
	// StopGrace is how long [Node.Stop] waits for running activities; 0 is [DefaultStopGrace], and with a negative
	// value it does not wait. Activities that take longer run again, or fail if they may run at most once.
	StopGrace time.Duration
	// WorkerStepTimeout is how long a worker of the Durable Task protocol may take for a step of an
	// orchestration; 0 is 30 seconds. WorkerActivityTimeout is the same for an activity, from its
	// last heartbeat; 0 is an hour. After that, the work is given out again.
	WorkerStepTimeout, WorkerActivityTimeout time.Duration
	// WorkerOperationTimeout is the same for each operation of an entity. Within it, no other worker gets the operation.
	// 0 is ten minutes, or ten times WorkerStepTimeout if that is longer.
	WorkerOperationTimeout time.Duration
	// WorkerActivityGrace is how long a worker that has disconnected may still finish an activity or operation. It is at
	// least 30 seconds; with Dev, it can be less, and 0 is a second. A worker that shuts down needs that time. The activities
	// of one that has died wait as long. A node that stops waits as long for the activities of its workers, and at least for StopGrace.
	WorkerActivityGrace time.Duration
	// Program identifies the code that this process runs. When a node comes with a new
	// program, or with the same one that binds other functions, it tries the instances once that
	// others could not continue. Empty: a hash of the executable file.
	// Runs and attempts show a name that you give as their release. Give each build a name of its own: the checks
	// for new fields take two builds with one name for the same.
	//
	// After a restart with the same program, the cluster tries one parked instance of each orchestrator, in case a
	// setting has changed. If that one continues, the others follow. Code that did not return within a minute is
	// retried in the same way, with a back-off. Give local activities a Timeout, so that they cannot block that long.
	Program string
	// Preflight makes a node with a new program replay the open instances of each orchestrator, in all
	// task hubs, before it runs that orchestrator. While some do not fit, it leaves the orchestrator to
	// other nodes, and [Node.Serving] says why it is not ready. In the same way, it decodes the states of
	// each kind of entity. See docs/develop/versioning.md.
	//
	// The node passes once the instances that do not fit have ended. If no old node is left, all instances of that
	// orchestrator wait for another program. The check ignores instances that are already parked. A node does not
	// check the last program that passed there again, unless its disk is empty, so a restart after a crash is not
	// delayed. If old nodes advance an instance after the check so that it no longer fits, it stays with them, and the
	// check of the next node finds it.
	Preflight bool
	// Samples names orchestrators and activities of the registry that the node gives up in a task hub once a worker
	// binds them there. A worker in another language must list the name in its work item filters.
	Samples []string
	// OperationWait is how long an operation of an entity waits, in order, while no node binds it. Then it
	// fails with reprise.ErrNoOperation. 0 is ten minutes; with a negative value it fails at once. The
	// node that leads the entity decides, so give all nodes the same value.
	OperationWait time.Duration
	// TaskHub is where the node creates the schedules of its registry; empty: [history.DefaultTaskHub].
	TaskHub history.TaskHub
	// Memory is the node's memory budget in bytes: caches, replays, payloads and requests together stay within it.
	// 0 is half of what the process may use, or all of that in the command reprise. See docs/deploy/memory.md.
	// A limit from debug.SetMemoryLimit counts like GOMEMLIMIT, if it is set before the start. If nothing limits the
	// process, an embedded node's stores take at most 256 MiB; set Memory to give them a larger cache. If a program
	// runs several nodes, set it for each. The node warns if it exceeds the memory of the cgroup or the machine.
	Memory int64
	// CatchUpDisk is how many bytes of log the node may keep for replicas that catch up. 0 is half of the free disk space.
	CatchUpDisk int64
	// SnapshotRate is how many bytes of snapshots the node sends in a second: at least 1 MB, or 0 for no limit.
	SnapshotRate int64
	// KeptExecutions is how many executions stay in memory between their episodes. They use about
	// 16 KiB each, and fewer stay if they do not fit into their share of Memory.
	// 0 is 10,000. With a negative number, each episode replays the
	// whole history, so that tests find code that is not deterministic.
	KeptExecutions int
	// Limits bound each leader on this node.
	Limits leader.Limits
	// Spans gets a span for every traced execution, activity and entity operation that has
	// ended, after the end is committed. The node that leads the partition calls it, one call
	// at a time. A span is lost if that node dies at that moment, or if Spans is too slow.
	// Package otelreprise turns them into spans of OpenTelemetry.
	Spans func(history.Span)
	// OpenArchive opens the archive of a task hub that is no directory, but an address like s3://BUCKET/FOLDER. It
	// should check the address, and not connect. Give all nodes the same function. Nil: archives must be directories.
	OpenArchive func(address string) (ArchiveStore, error)
	// Logger gets what people should know; nil: slog.Default.
	Logger *slog.Logger
	// OnFatal is called when the node must not serve any more, for example because of a failed
	// disk or a damaged store. It must end the process or stop the node. Nil: the error is
	// logged and the process exits with code 7, or with 9 for [ErrReplacing].
	OnFatal func(error)

	// FS, Clock, Network and Members replace the disk, time.Now, TCP and gossip, for tests and
	// simulation.
	FS      vfs.FS
	Clock   func() time.Time
	Network peer.Network
	Members Membership
	// LookupHost replaces the resolver for the names of other nodes and of this one, for tests.
	LookupHost func(ctx context.Context, host string) ([]string, error)
	// FormatLevel is the newest format level that the node knows; 0: [FormatLevel]. With the level
	// before that, a test runs the node as the previous release.
	FormatLevel int
	// TuneRaft changes the sizes and timings of the log, so that a test sees in a minute what
	// a node does in a day.
	TuneRaft func(*raftlog.Config)
	// TuneLeader changes the configuration of each leader of a partition before it starts. A
	// test can wrap its log or its transport.
	TuneLeader func(*leader.Config)
}

// ArchiveStore is object storage for an archive. Each backup.Store is one.
type ArchiveStore interface {
	// Put writes a whole object, or nothing. When it returns nil, the instances in it may be purged. It is called from
	// several goroutines.
	Put(ctx context.Context, name string, data []byte) error
}

// MaxPartitions bounds [Config].Partitions: the heartbeats of more Raft groups cost more than
// the groups gain.
const MaxPartitions = control.MaxPartitions

// DefaultPartitions returns how many partitions a new cluster of so many nodes gets by default, if they are like this
// machine. docs/internals/load.md has the reasons.
func DefaultPartitions(nodes int) int {
	return control.DefaultPartitions(nodes)
}

// Validate says what is wrong with the configuration, as [Start] would, but changes nothing.
// Error: ErrConfig.
func (c Config) Validate() error {
	_, err := c.withDefaults()
	return err
}

// withDefaults checks the configuration and fills in defaults.
func (c Config) withDefaults() (Config, error) {
	invalid := func(format string, args ...any) (Config, error) {
		return c, fmt.Errorf("%w: "+format, append([]any{ErrConfig}, args...)...)
	}
	if c.Dev {
		if err := c.fillForDev(); err != nil {
			return invalid("a node for development %v", err)
		}
	}
	if err := validNodeName(c.Name); err != nil {
		return invalid("node name %q %v", c.Name, err)
	}
	if err := validZone(c.Zone); err != nil {
		return invalid("zone %q %v", c.Zone, err)
	}
	switch {
	case c.DataDir == "":
		return invalid("no data directory")
	case c.Memory < 0:
		return invalid("the memory budget is %d bytes; it cannot be negative", c.Memory)
	case c.CatchUpDisk != 0 && c.CatchUpDisk < 1e6:
		return invalid("catch-up-disk is %d bytes; give at least 1MB, or 0 for half of the free space", c.CatchUpDisk)
	case c.SnapshotRate != 0 && c.SnapshotRate < 1e6:
		return invalid("snapshot-rate is %d bytes a second; give at least 1MB, or 0 for no limit", c.SnapshotRate)
	case c.Partitions < 0 || c.Partitions > MaxPartitions:
		return invalid("%d partitions; 1 to %d are possible", c.Partitions, MaxPartitions)
	case c.FormatLevel != 0 && (c.FormatLevel < layout.OldestLevel || c.FormatLevel > layout.FormatLevel):
		return invalid("format level %d; %d to %d are possible", c.FormatLevel, layout.OldestLevel, layout.FormatLevel)
	}
	if err := history.ValidateLabels(c.Labels); err != nil {
		return invalid("%v", err)
	}
	if c.TaskHub == "" {
		c.TaskHub = history.DefaultTaskHub
	}
	if err := history.ValidateTaskHub(c.TaskHub); err != nil {
		return invalid("%v", err)
	}
	c.Join = slices.Clone(c.Join)
	for i, address := range c.Join { // programs split a text such as "a, b" at its commas
		c.Join[i] = strings.TrimSpace(address)
	}
	if c.BootstrapExpect == 0 && len(c.Join) == 0 && c.Members == nil {
		c.BootstrapExpect = 1
	}
	c.BootstrapExpect = max(c.BootstrapExpect, 0)
	if c.WorkerStepTimeout <= 0 {
		c.WorkerStepTimeout = 30 * time.Second
	}
	if c.WorkerActivityTimeout <= 0 {
		c.WorkerActivityTimeout = time.Hour
	}
	if c.WorkerActivityGrace <= 0 {
		c.WorkerActivityGrace = time.Second
	}
	if c.OperationWait != 0 {
		c.Limits.OperationWait = c.OperationWait
	}
	if c.StopGrace == 0 {
		c.StopGrace = DefaultStopGrace
	}
	if c.Activities <= 0 {
		c.Activities = 64 * runtime.GOMAXPROCS(0)
	}
	if c.FormatLevel == 0 {
		c.FormatLevel = layout.FormatLevel
	}
	if c.UpgradeAfter == 0 {
		c.UpgradeAfter = defaultUpgradeAfter
	}
	if c.Logger == nil {
		c.Logger = slog.Default()
	}
	if c.FS == nil {
		c.FS = vfs.Default
	}
	if c.Clock == nil {
		c.Clock = time.Now
	}
	if c.OnFatal == nil {
		logger := c.Logger
		c.OnFatal = func(err error) {
			if errors.Is(err, ErrReplacing) {
				os.Exit(9)
			}
			logger.Error("node cannot go on", "error", err)
			os.Exit(7)
		}
	}
	if len(c.TLSCert) > 0 != (len(c.TLSKey) > 0) || len(c.TLSCert) > 0 != (len(c.TLSCA) > 0) {
		return invalid("TLS needs a certificate, a key and a CA")
	}
	if len(c.GossipKey) > 0 {
		if err := gossip.CheckKey(c.GossipKey); err != nil {
			return invalid("gossip key: %v", err)
		}
		if c.GossipKeyFile != "" {
			return invalid("there is both a gossip key and a file with gossip keys")
		}
	}
	for _, a := range []struct {
		what, addr string
		needed     bool
	}{
		{"peer address", c.PeerAddr, c.Network == nil && !c.alone()},
		{"gossip address", c.GossipAddr, c.Members == nil && !c.alone()},
		{"API address", c.APIAddr, false},
		{"HTTP address", c.HTTPAddr, false},
	} {
		if a.addr == "" {
			if a.needed {
				return invalid("no %s", a.what)
			}
			continue
		}
		host, _, err := net.SplitHostPort(a.addr)
		if err != nil {
			return invalid("%s %q: %v", a.what, a.addr, err)
		}
		secure := c.TLSCert != "" && (len(c.GossipKey) > 0 || c.GossipKeyFile != "")
		if !isLoopback(host) && !secure && !c.Insecure && c.Network == nil {
			return invalid("%s %s is not loopback: any client that reaches it could read and change everything; set up TLS and a gossip key (\"reprise init\" writes the files and the configuration), or use --insecure if only trusted machines can reach it", a.what, a.addr)
		}
	}
	if err := c.checkAdvertised(); err != nil {
		return invalid("%v", err)
	}
	return c, nil
}

// devPatience stands for "without end" in the time limits of a node for development.
const devPatience = 30 * 24 * time.Hour

// fillForDev checks the configuration of a node for development, and fills in its defaults.
func (c *Config) fillForDev() error {
	if len(c.Join) > 0 || c.BootstrapExpect > 1 {
		return errors.New("can never be part of a cluster; remove join and bootstrap-expect")
	}
	for _, addr := range []string{c.APIAddr, c.HTTPAddr} {
		if host, _, err := net.SplitHostPort(addr); err == nil && !isLoopback(host) {
			return fmt.Errorf("listens only on loopback, such as 127.0.0.1, and not at %s", addr)
		}
	}
	c.Name, c.BootstrapExpect, c.Partitions = cmp.Or(c.Name, "dev"), 1, cmp.Or(c.Partitions, 1)
	c.PeerAddr, c.GossipAddr = "", ""
	if c.Network == nil {
		c.Network, c.Members = peer.NewMemory(0).Node(peer.NodeID(c.Name)), new(local.Alone)
	}
	if c.DataDir == "" {
		c.DataDir, c.FS = inMemory, thinfs.Memory(2<<30)
	}
	c.FS = cmp.Or(c.FS, thinfs.Disk)
	c.WorkerStepTimeout, c.WorkerActivityTimeout = cmp.Or(c.WorkerStepTimeout, devPatience), cmp.Or(c.WorkerActivityTimeout, devPatience)
	// A client that stood still with the code repeats its call afterwards.
	c.Limits.AnswerWindow = cmp.Or(c.Limits.AnswerWindow, 24*time.Hour)
	return nil
}

// inMemory is the DataDir of a node for development that has none.
const inMemory = "(memory)"

// Dev returns [Config].Dev.
func (n *Node) Dev() bool { return n.cfg.Dev }

func isLoopback(host string) bool {
	if host == "localhost" {
		return true
	}
	ip := net.ParseIP(host)
	return ip != nil && ip.IsLoopback()
}

// validNodeName says what is wrong with a node's name. Names are part of Raft server IDs
// ("<hex>@<name>") and of lists with commas.
func validNodeName(name string) error {
	switch {
	case name == "":
		return fmt.Errorf("is empty")
	case len(name) > 64:
		return fmt.Errorf("has %d bytes; at most 64 are allowed", len(name))
	}
	for _, r := range name {
		if !(r < unicode.MaxASCII && (unicode.IsLetter(r) || unicode.IsDigit(r) || strings.ContainsRune("-_.", r))) {
			return fmt.Errorf("has the character %q; letters, digits and - _ . are allowed", r)
		}
	}
	return nil
}

// ParkedMessage is the message with which a node logs that it has parked an instance. The attributes include
// instance, name, version, and the code of the reason. If no node has the code, the level is [UnboundLevel].
const ParkedMessage = leader.ParkedMessage

// UnboundLevel is below the level of everything that production logs.
const UnboundLevel = leader.UnboundLevel

// checkPartitions warns if [Config].Partitions has had no effect. The layout must be known.
func (n *Node) checkPartitions() {
	if have := len(n.layouts.Current().Partitions); n.cfg.Partitions != 0 && n.cfg.Partitions != have {
		n.log.Warn("ignored the configured number of partitions: a cluster keeps the number that it was created with",
			"configured", n.cfg.Partitions, "partitions", have)
	}
}

// programOf identifies the program of a node.
func programOf(cfg Config) string {
	if program := parse.Release(cfg.Program); program != "" {
		return program
	}
	return executor.Program()
}

// maxZoneBytes is the bound of a label's value in Kubernetes.
const maxZoneBytes = 63

// validZone says what is wrong with the name of a zone. Names of time zones are valid: REPRISE_ZONE is also the
// variable for "reprise schedule create --zone", and a node must start where it has that meaning.
func validZone(zone string) error {
	if len(zone) > maxZoneBytes {
		return fmt.Errorf("has %d bytes; at most %d are allowed", len(zone), maxZoneBytes)
	}
	for _, r := range zone {
		if !(r < unicode.MaxASCII && (unicode.IsLetter(r) || unicode.IsDigit(r) || strings.ContainsRune("-_./+", r))) {
			return fmt.Errorf("has the character %q; letters, digits and - _ . / + are allowed", r)
		}
	}
	return nil
}

// openArchive opens the archive of a task hub in object storage.
func (c Config) openArchive(address string) (archive.Put, error) {
	if c.OpenArchive == nil {
		return nil, fmt.Errorf("node %s writes archives only to directories; set cluster.Config.OpenArchive in its program", c.Name)
	}
	store, err := c.OpenArchive(address)
	if err != nil {
		return nil, fmt.Errorf("open the archive on node %s: %w", c.Name, err)
	}
	return store.Put, nil
}
