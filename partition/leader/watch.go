package leader

import (
	"context"
	"encoding/binary"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition"
)

// Watch returns when the instance differs from what was seen, or has ended. The entry that
// changes the instance wakes the watcher; there is no polling.
//
// A caller that passes on Seen from answer to answer never sees an older state after a newer one,
// and always gets to see the newest one, even if the leader changes. It may miss states between
// two answers.
//
// Errors: [api.ErrNotFound] if there is no such instance, or no longer; [api.ErrOverloaded] if there are
// too many watchers.
func (l *Leader) Watch(ctx context.Context, req api.WatchRequest) (api.WatchAnswer, error) {
	w, err := l.loop.readers.watchers.add(partition.NewAddress(l.loop.cfg.Partition, req.Instance.Hub, req.Instance.ID).Owner())
	if err != nil {
		return api.WatchAnswer{}, err
	}
	defer l.loop.readers.watchers.remove(w)
	// What this leadership has shown is in the applied state here, so it needs no read check.
	foreign := req.Seen.Epoch != l.loop.epoch
	if foreign {
		if err := l.loop.readers.confirm(ctx); err != nil {
			return api.WatchAnswer{}, err
		}
	}
	for {
		a, changed, err := w.get(l.loop, req, foreign)
		if err != nil || a.Seen.Sum != req.Seen.Sum || a.Instance.Status.Ended() {
			return a, err
		}
		foreign = false
		select {
		case <-changed:
		case <-ctx.Done():
			return api.WatchAnswer{}, ctx.Err()
		case <-l.loop.readers.ended:
			return api.WatchAnswer{}, api.ErrNotLeading
		}
	}
}

// watchers holds the calls that watch instances. It is safe for concurrent use.
type watchers struct {
	mu    sync.Mutex // protects the fields below, and some of watched
	by    map[partition.Owner]*watched
	count int
	limit int
}

// watched is an instance with at least one watcher. It is read once after each change, however
// many watchers there are.
type watched struct {
	owner    partition.Owner
	watchers *watchers

	// Protected by watchers.mu.
	count   int           // watchers
	changes uint64        // how often it has changed since it is watched
	changed chan struct{} // closed at the next change

	mu     sync.Mutex // protects the fields below
	isRead bool
	readAt uint64 // the value of changes before it was read
	last   api.WatchAnswer
	run    history.ExecutionID // with which the instance in last was started
	err    error
}

// add adds a watcher of an instance. The caller must then look at the present state: the watcher
// is told only of entries that are applied from now on.
func (ws *watchers) add(owner partition.Owner) (*watched, error) {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	if ws.count >= ws.limit {
		return nil, api.ErrOverloaded
	}
	ws.count++
	w := ws.by[owner]
	if w == nil {
		w = &watched{owner: owner, watchers: ws, changed: make(chan struct{})}
		ws.by[owner] = w
	}
	w.count++
	return w, nil
}

func (ws *watchers) remove(w *watched) {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	ws.count--
	if w.count--; w.count == 0 {
		delete(ws.by, w.owner)
	}
}

// tell wakes the watchers of the instances whose rows have these keys. It is called when the
// entry that wrote the rows is applied.
func (ws *watchers) tell(keys []string) { ws.tellOwners(keys, partition.VisibleOwner) }

// tellOwners is like tell for the rows whose owner ownerOf returns.
func (ws *watchers) tellOwners(keys []string, ownerOf func(key string) (partition.Owner, bool)) {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	if ws.count == 0 {
		return
	}
	for _, key := range keys {
		owner, ok := ownerOf(key)
		if !ok {
			continue
		}
		if w := ws.by[owner]; w != nil {
			w.changes++
			close(w.changed)
			w.changed = make(chan struct{})
		}
	}
}

func (ws *watchers) len() int {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	return ws.count
}

// nextChange returns a channel that is closed at the next change.
func (w *watched) nextChange() <-chan struct{} {
	w.watchers.mu.Lock()
	defer w.watchers.mu.Unlock()
	return w.changed
}

// get returns the present state of the instance, and a channel that is closed when it changes.
// It reads the state if that has changed since the last read. It also reads it if afresh is set:
// after a read check, because the last read may be older than that. The result is never older
// than that of an earlier call.
func (w *watched) get(l *loop, req api.WatchRequest, afresh bool) (api.WatchAnswer, <-chan struct{}, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.watchers.mu.Lock()
	changes, changed := w.changes, w.changed
	w.watchers.mu.Unlock()
	if afresh || !w.isRead || w.readAt != changes {
		in, run, err := l.readers.readWatched(req.Instance)
		w.isRead, w.readAt, w.last, w.run, w.err = true, changes, api.WatchAnswer{}, run, err
		if err == nil {
			w.last = api.WatchAnswer{Instance: in, Seen: api.Seen{Epoch: l.epoch, Sum: fingerprint(in)}}
		}
	}
	if w.err == nil {
		if err := req.Run.Check(w.run); err != nil {
			return api.WatchAnswer{}, changed, err
		}
	}
	return w.last, changed, w.err
}

// readWatched reads what watchers are shown from the applied state, and with which execution the
// instance was started.
func (rd *readers) readWatched(ref api.InstanceRef) (in api.Instance, startedAs history.ExecutionID, err error) {
	in, err = rd.readInstance(ref, func(s partition.Reader, addr partition.Address, rec *partition.Record, in *api.Instance) error {
		startedAs = rec.StartedAs()
		hideNodes(in)
		if err := addCustomStatus(s, addr, rec, in); err != nil {
			return err
		}
		return addOutcome(s, addr, rec, true, nil, in)
	})
	return in, startedAs, err
}

// hideNodes removes from the causes what changes without an entry, and so without telling watchers:
// whether a node runs an activity.
func hideNodes(in *api.Instance) {
	for i := range in.Causes {
		switch c := &in.Causes[i]; c.State {
		case history.ActivityRunning, history.ActivityQueued, history.ActivityLimited, history.ActivityHubLimited, history.ActivityBacksOff,
			history.ActivityNeedsPermit:
			c.State, c.Node, c.Began, c.Reason, c.Limiter = "", "", time.Time{}, "", nil
			c.Code, c.Subject = "", ""
			in.Waiting[i] = c.String()
		case history.ActivityCanceled:
			c.Node, c.Began = "", time.Time{}
		}
	}
}

// fingerprint returns a hash of what [api.WatchRequest] lists. It is never 0.
func fingerprint(in api.Instance) uint64 {
	b := make([]byte, 0, 256+len(in.CustomStatus))
	number := func(n int64) { b = binary.BigEndian.AppendUint64(b, uint64(n)) }
	add := func(texts ...string) {
		for _, text := range texts {
			number(int64(len(text)))
			b = append(b, text...)
		}
	}
	add(string(in.Execution), string(in.CustomStatus), in.Parked, in.CancelReason, in.SuspendReason)
	number(int64(in.Status))
	number(in.CancelRequested.Unix())
	if in.CustomStatus != nil {
		number(1)
	}
	number(int64(len(in.Tags)))
	for _, name := range slices.Sorted(maps.Keys(in.Tags)) {
		add(name, in.Tags[name])
	}
	add(in.Waiting...)
	return xxhash.Sum64(b) | 1
}
