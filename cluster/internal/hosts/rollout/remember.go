package rollout

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/vmihailenco/msgpack/v5"

	"github.com/reprise-run/reprise/cluster/internal/hosts/lastwords"
	"github.com/reprise-run/reprise/cluster/internal/member/rpc"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/chans"
	"github.com/reprise-run/reprise/internal/idle"
	"github.com/reprise-run/reprise/internal/peer"
)

// Each node sees all workers, and notes their names in a file. It asks each new process of another node for its
// names. So a node that is new, was down or has lost the file learns what it has missed.

// methodNames returns all uses that a node knows.
var methodNames = rpc.Declare[rpc.None, []byte]("go-workers/names", rpc.Verbatim)

const (
	namesFile = "go-workers"
	// prunePause is how often a node frees old names, and stores that the others are still in use.
	prunePause = time.Hour
	// [Index.LearnPatiently] has learnTries of learnTimeout each, with learnPause before each.
	learnTries   = 5
	learnTimeout = time.Minute
	learnPause   = time.Second
)

// IndexConfig is what an [Index] needs of its node.
type IndexConfig struct {
	FS  vfs.FS
	Dir string // the locked data directory
	RPC *rpc.Endpoint
	Log *slog.Logger
	// Replace replaces a file of Dir durably.
	Replace func(file string, content []byte) error
	// Workers returns the Go workers of all nodes.
	Workers func() []history.Worker
	// SDKActivities returns what the other workers ask for; see [sdkActivity]. It may be nil.
	SDKActivities func() map[history.Work]bool
	// Drained reports whether a node is drained. It may be nil.
	Drained func(peer.NodeID) bool
	// Freed is called after names have been freed, and when instances need not wait for a release any more.
	Freed func()
	// Self is the release of this node. Nodes returns those of all nodes that bind some work; it may be nil.
	Self  Host
	Nodes func(history.Work) []Host
	// IsNode reports whether some node has a release. It may be nil.
	IsNode func(release uint64) bool
	// IsKept reports whether only its home may get a run. WithdrawnAs, which may be nil, names a release if it is withdrawn.
	IsKept      func(work history.Work, options *history.TaskOptions, home string) bool
	WithdrawnAs func(hub history.TaskHub, release uint64) string
	// Binding returns the input type of an orchestrator in a release, also if that takes no work. Until the returned
	// time, it may do so again. It may be nil.
	Binding func(work history.Work, release uint64) (input string, until time.Time, binds bool)
}

// OpenIndex returns an index with the names that the previous process knew.
func OpenIndex(cfg IndexConfig) *Index {
	x := &Index{cfg: cfg, unsaved: make(chan struct{}, 1), known: make(map[name]use), left: make(map[name][]Host), opened: time.Now()}
	x.recheck.timer = time.NewTimer(awayWithCanary)
	x.recheck.timer.Stop()
	x.Releases.known, x.Releases.changed = make(map[nameHash][]sighting), x.saveSoon
	if err := x.load(namesFile, x.merge); err != nil {
		cfg.Log.Warn("could not read which names Go workers bind", "error", err)
	}
	if err := x.load(ReleasesFile, x.Releases.merge); err != nil {
		cfg.Log.Warn("could not read the order of the releases of your code", "error", err)
	}
	return x
}

// Hubs returns the task hubs in which Go workers bind names, or lately did.
func (x *Index) Hubs() map[history.TaskHub]bool { return x.hubs(false) }

// HubsWithSDKs returns those in which other workers ask for activities, or lately did.
func (x *Index) HubsWithSDKs() map[history.TaskHub]bool { return x.hubs(true) }

func (x *Index) hubs(ofSDKs bool) map[history.TaskHub]bool {
	x.mu.RLock()
	defer x.mu.RUnlock()
	hubs := make(map[history.TaskHub]bool)
	for n := range x.known {
		if ofSDKs == (n.Kind == sdkActivity) {
			hubs[n.Hub] = true
		}
	}
	return hubs
}

func (x *Index) load(file string, merge func([]byte) error) error {
	b, err := lastwords.Load(x.cfg.FS, x.cfg.FS.PathJoin(x.cfg.Dir, file))
	if err != nil || len(b) == 0 {
		return err
	}
	return merge(b)
}

// Serve answers the calls of other nodes.
func (x *Index) Serve() {
	methodNames.Handle(x.cfg.RPC, func(context.Context, peer.NodeID, rpc.None) ([]byte, error) { return x.encode() })
	methodReleases.Handle(x.cfg.RPC, func(context.Context, peer.NodeID, rpc.None) ([]byte, error) { return x.Releases.Encode() })
}

// Learn adds the names and releases that another node knows.
func (x *Index) Learn(ctx context.Context, from peer.NodeID) error {
	return errors.Join(x.learn(ctx, from, methodReleases, x.Releases.merge), x.learn(ctx, from, methodNames, x.merge))
}

func (x *Index) learn(ctx context.Context, from peer.NodeID, method rpc.Method[rpc.None, []byte], merge func([]byte) error) error {
	b, err := method.Call(ctx, x.cfg.RPC, from, nil)
	if err != nil || len(b) == 0 {
		return err
	}
	defer x.saveSoon()
	return merge(b)
}

// LearnPatiently is for a node for which [Index.Learn] has failed. It gives up when wanted reports false.
func (x *Index) LearnPatiently(ctx context.Context, from peer.NodeID, wanted func() bool) {
	var err error
	for range learnTries {
		if !chans.Sleep(ctx, learnPause) {
			return
		}
		if !wanted() {
			return
		}
		try, cancel := context.WithTimeout(ctx, learnTimeout)
		err = x.Learn(try, from)
		cancel()
		if err == nil || ctx.Err() != nil {
			return
		}
	}
	x.cfg.Log.Warn("could not learn from a node which names Go workers bind", "peer", from, "error", err)
}

// encode returns nothing if there are no names.
func (x *Index) encode() ([]byte, error) {
	x.mu.RLock()
	all := slices.Collect(maps.Values(x.known))
	x.mu.RUnlock()
	if len(all) == 0 {
		return nil, nil
	}
	return msgpack.Marshal(all)
}

func (x *Index) merge(encoded []byte) error {
	var all []use
	if err := msgpack.Unmarshal(encoded, &all); err != nil {
		return fmt.Errorf("decode the names of Go workers: %w", err)
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	for _, u := range all {
		if x.present[u.Name] == nil && u.Seen.After(x.known[u.Name].Seen) && !isOld(u) {
			x.known[u.Name] = u
		}
	}
	x.trim()
	return nil
}

func isOld(u use) bool {
	if u.Name.Kind == sdkActivity && u.Name.Name == "" {
		return time.Since(u.Seen) > keepAllNames
	}
	return time.Since(u.Seen) > keepNames
}

func (x *Index) saveSoon() {
	chans.Signal(x.unsaved)
}

// Run stores the names and frees old ones, until ctx is done.
func (x *Index) Run(ctx context.Context) {
	prune := idle.Of(ctx).After(prunePause)
	for {
		select {
		case <-ctx.Done():
			return
		case <-x.recheck.timer.C:
			x.recheck.rang()
			x.cfg.Freed()
			continue
		case <-x.unsaved:
		case <-prune:
			prune = idle.Of(ctx).After(prunePause)
			x.Observe()
			x.free(isOld)
		}
		if err := x.Releases.save(x.cfg.Replace); err != nil {
			x.cfg.Log.Warn("could not store the order of the releases of your code", "error", err)
		}
		b, err := x.encode()
		if err == nil {
			err = x.cfg.Replace(namesFile, b)
		}
		if err != nil {
			x.cfg.Log.Warn("could not store which names Go workers bind", "error", err)
		}
	}
}
