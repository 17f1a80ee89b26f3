package raftlog

import (
	"errors"
	"log/slog"
	"os"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/reprise-run/reprise/internal/background"
	"github.com/reprise-run/reprise/internal/idle"
	"github.com/reprise-run/reprise/internal/memory"
	"github.com/reprise-run/reprise/internal/peer"
)

// Config configures a [Host]. Self, Dir and Network are required. For other fields, zero
// means the default in the comment.
type Config struct {
	// Self is the ID of this node.
	Self peer.NodeID
	// Dir is the directory of the stores. Open creates it if necessary.
	Dir string
	// FS is the file system. Nil: vfs.Default.
	FS vfs.FS
	// Network reaches the other nodes. Open sets its handlers.
	Network peer.Network
	// Logger gets log messages. Nil: slog.Default().
	Logger *slog.Logger
	// OnFatal is called once, with the error that ended the node. In production it ends
	// the process and does not return. If it returns, the host stays mute, and the caller
	// must still call [Host.Close]. Nil: log the error and exit with code 7.
	OnFatal func(error)
	// TimeFsync is called with the duration of each fsync, from many goroutines at a time.
	// It may be nil.
	TimeFsync func(time.Duration)

	// HeartbeatTimeout is how long a follower waits for a heartbeat before it starts an
	// election (500 ms).
	HeartbeatTimeout time.Duration
	// ElectionTimeout is how long a candidate waits for votes (500 ms).
	ElectionTimeout time.Duration
	// LeaderLeaseTimeout is how long a leader stays leader without contact to a majority
	// (500 ms). Safety does not depend on it.
	LeaderLeaseTimeout time.Duration
	// CommitTimeout is how often an idle leader sends its commit index (500 ms). A busy
	// leader sends it with every message.
	CommitTimeout time.Duration
	// MaxAppendEntries is the number of entries in one message (16). A follower that lacks more gets larger messages.
	MaxAppendEntries int
	// RequestTimeout is how long a replica waits for the answer to a short request (2 s). Log
	// entries and snapshots may take longer.
	RequestTimeout time.Duration
	// StallTimeout is how long a write or an fsync may take (20 s). After that the disk
	// counts as stalled, which is fatal.
	StallTimeout time.Duration

	// SnapshotLogBytes is how much a group's log grows between two snapshots, at most (64 MiB). All logs together grow
	// by twice as much, or by 128 MiB if that is more.
	SnapshotLogBytes int64
	// TrailingLogBytes is how much log before a snapshot is kept, for followers that were
	// away (32 MiB).
	TrailingLogBytes int64
	// CatchUpBytes is how much more all logs together may keep for followers that still need it (half of the free
	// disk space).
	CatchUpBytes int64
	// SnapshotRate is how many bytes of snapshots the host sends in a second (no limit).
	SnapshotRate int64
	// ScrubEvery is how often the host reads all its data to find damage (24 h). With a Sleeper, it never does.
	ScrubEvery time.Duration
	// ScrubRate is how many bytes it reads in a second for that (4 MiB).
	ScrubRate int64
	// EntryFilesFrom is the size from which a write of entries goes to the files beside the log store. With 0, none does.
	EntryFilesFrom int
	// ValueFilesFrom is the size from which the value of a row goes to a file, and not through the log. With 0, none does.
	ValueFilesFrom int
	// ValueFileBytes is the size after which the next such file begins (16 MiB).
	ValueFileBytes int64
	// MayFileValues reports whether all replicas know such files. Nil: they do.
	MayFileValues func() bool
	// TruncateEntries is the smallest number of entries that are deleted at once (1000), unless they have 16 MiB.
	TruncateEntries int
	// CacheBytes is how much of the files of both stores is kept in memory (64 MiB).
	CacheBytes int64
	// MemTableBytes is the size of a memtable (16 MiB). Those of the log store have at most 16 MiB.
	MemTableBytes int64
	// OpenFiles is how many files both stores keep open together (1024). Each store may keep 74 in any case.
	OpenFiles int
	// Compactions is how many compactions of the state store may run at a time, when it is behind (1).
	Compactions int
	// Background paces the compactions that can wait. Nil: they run at once.
	Background *background.Share
	// LogCacheBytes is how much of the end of each group's log is kept in memory, once it is applied (2 MiB).
	LogCacheBytes int64
	// TransitBytes is about how much memory the entries of all groups may take together: in the caches of the
	// logs, and on their way to other nodes and to the stores (1 GiB). Entries that do not fit go one at a time.
	TransitBytes int64
	// Unapplied counts the large entries that leaders have proposed, until they are applied. It may be nil.
	Unapplied *memory.Pool
	// HashInterval is the number of log indexes between two comparisons of the replicas'
	// rolling hashes (1024).
	HashInterval uint64
	// CompactAtOnce starts each compaction when it is due, however many run. It is for simulated time.
	CompactAtOnce bool
	// Sleeper is for simulated time, too. Set it only if no group will ever have another replica: a leader then keeps
	// its lease for ever. The context of each leadership has it.
	Sleeper *idle.Sleeper

	// Faults switches checks off, to prove that tests notice. Nil in production.
	Faults *Faults
}

// Faults are deliberate bugs. They are here because they sit inside a replica, where a test
// cannot wrap anything. Do not change a field after Open.
type Faults struct {
	// SkipEpochCheck applies every write, whatever its epoch and sequence number.
	SkipEpochCheck bool
	// SkipSequenceCheck applies every write of the epoch, even if one before it is missing.
	SkipSequenceCheck bool
	// WipeOnInstall installs every snapshot, even if the log holds newer entries.
	WipeOnInstall bool
	// TrustOldDisks lets replicas vote although their disk is an old copy.
	TrustOldDisks bool
	// ApplyUnsynced lets a leader apply entries before its own fsync has ended.
	ApplyUnsynced bool
	// CommitUnsynced lets a leader tell followers that such entries are committed.
	CommitUnsynced bool
	// MarkUnsynced lets a leader raise its mark to such entries.
	MarkUnsynced bool
	// FollowUnsynced lets a deposed leader confirm entries before their fsync has ended.
	FollowUnsynced bool
	// SweepLoggedValues deletes values although entries of the log refer to them.
	SweepLoggedValues bool
	// RefuseProposal returns whether to drop this proposal, as an enqueue timeout of Raft
	// does. The next one is accepted. This can happen in production, so it is harmless
	// unless a check is switched off.
	RefuseProposal func(g GroupID, epoch, sequence uint64) bool
	// OfferSnapshot returns whether a leader offers its newest snapshot with a heartbeat,
	// although the follower does not need it. This is harmless without WipeOnInstall.
	OfferSnapshot func(g GroupID) bool
	// CommitDelay stands for the fsync of log entries in virtual time, which would not pass under the locks of
	// the store. It is harmless.
	CommitDelay time.Duration
}

var noFaults Faults

// withDefaults checks the configuration and fills in the defaults.
func (c Config) withDefaults() (Config, error) {
	if c.Self == "" || c.Dir == "" || c.Network == nil {
		return c, errors.New("raftlog: Config needs Self, Dir and Network")
	}
	return c.filled(), nil
}

// filled fills in the defaults.
func (c Config) filled() Config {
	if c.FS == nil {
		c.FS = vfs.Default
	}
	if c.Logger == nil {
		c.Logger = slog.Default()
	}
	if c.OnFatal == nil {
		log := c.Logger
		c.OnFatal = func(err error) {
			log.Error("node failed", "error", err)
			os.Exit(7)
		}
	}
	if c.Faults == nil {
		c.Faults = &noFaults
	}
	def(&c.HeartbeatTimeout, 500*time.Millisecond)
	def(&c.ElectionTimeout, 500*time.Millisecond)
	def(&c.LeaderLeaseTimeout, 500*time.Millisecond)
	def(&c.CommitTimeout, 500*time.Millisecond)
	def(&c.MaxAppendEntries, 16)
	def(&c.RequestTimeout, 2*time.Second)
	def(&c.StallTimeout, 20*time.Second)
	def(&c.SnapshotLogBytes, 64<<20)
	def(&c.TrailingLogBytes, 32<<20)
	def(&c.ScrubEvery, 24*time.Hour)
	def(&c.ScrubRate, 4<<20)
	def(&c.ValueFileBytes, 16<<20)
	def(&c.TruncateEntries, 1000)
	def(&c.CacheBytes, 64<<20)
	def(&c.MemTableBytes, 16<<20)
	def(&c.OpenFiles, 1024)
	def(&c.Compactions, 1)
	def(&c.LogCacheBytes, 2<<20)
	def(&c.TransitBytes, 1<<30)
	def(&c.HashInterval, 1024)
	return c
}

func (c Config) logMemTableBytes() int64 { return min(c.MemTableBytes, memory.MaxLogMemTable) }

func def[T comparable](field *T, value T) {
	var zero T
	if *field == zero {
		*field = value
	}
}
