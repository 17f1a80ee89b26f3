package suspects

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/reprise-run/reprise/cluster/internal/member/rpc"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/chans"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/idle"
	"github.com/reprise-run/reprise/internal/peer"
)

// methodNews exchanges what two wardens know.
var methodNews = rpc.Declare[news, news]("suspects/news", rpc.Msgpack)

const (
	newsTimeout = time.Second
	newsPause   = 20 * time.Millisecond // between two rounds
)

// node is what a warden knows of a node, including its own.
type node struct {
	process uint64 // 0: it has not sent news
	program string
	started time.Time // by its own clock, so that all nodes agree which one is the youngest
	// met is set if a process of it has answered, stopping if that ends on purpose, and gone if it has ended.
	met, stopping, gone bool
	crashed             time.Time // when this node noticed that a process of it had died
	// has is the version of this node's table that its process has got.
	has uint64
	// closed says until when it is kept for the trials of a scope.
	closed map[scope]time.Time
	// claims are those that it has made, with their ends.
	claims map[claim]time.Time
}

// news is what a warden tells the others.
type news struct {
	Process    uint64
	Program    string
	Started    time.Time
	Uptime     time.Duration
	Died       bool // as in [Warden]
	Stopping   bool
	Closed     []closure
	recordList // those that the receiver may lack
	Passed     []contract.AttemptID
	Claims     []toldClaim
}

// closure says for how much longer a node is kept for the trials of a scope.
type closure struct {
	Scope scope
	For   time.Duration
}

// node returns the entry of a node. Call with mu held.
func (w *Warden) node(id peer.NodeID) *node {
	if w.nodes[id] == nil {
		w.nodes[id] = &node{}
	}
	return w.nodes[id]
}

// servingFile exists from the start of a process until the beginning of its planned stop. So a kill after a stop that
// has taken too long is no death.
const servingFile = "serving"

// markServing makes the file, and reports whether the previous process has left it.
func markServing(cfg Config) (died bool) {
	path := cfg.FS.PathJoin(cfg.Dir, servingFile)
	if _, err := cfg.FS.Stat(path); err == nil {
		return true
	}
	f, err := cfg.FS.Create(path, vfs.WriteCategoryUnspecified)
	if err == nil {
		err = f.Close()
	}
	if err != nil {
		cfg.Log.Warn("could not note that the node runs; its next process will not know if this one dies", "error", err)
	}
	return false
}

// BeginStop tells the others and the next process that the end of this one is no death.
func (w *Warden) BeginStop() {
	w.mu.Lock()
	again := w.stopping
	w.stopping = true
	w.mu.Unlock()
	if again {
		return
	}
	w.tellNews()
	if err := w.cfg.FS.Remove(w.cfg.FS.PathJoin(w.cfg.Dir, servingFile)); err != nil {
		w.cfg.Log.Warn("could not note that the node stops on purpose", "error", err)
	}
}

// Leaving notes that the membership says that a node stops. That counts only for one that sends no news: a node
// also says it when it ends as if it crashed.
func (w *Warden) Leaving(id peer.NodeID) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if n := w.node(id); n.process == 0 {
		n.stopping = true
	}
}

// Gone notes that the process of a node has ended. Call it before the leaders hear that attempts are lost. Each
// refused connection says it again, also of a node that has stopped before this process began.
func (w *Warden) Gone(id peer.NodeID) {
	w.mu.Lock()
	defer w.mu.Unlock()
	n := w.node(id)
	if id == w.cfg.Self || w.stopping || n.gone {
		return
	}
	n.gone, n.closed = true, nil
	if n.met && !n.stopping {
		n.crashed = time.Now()
		w.Turns.notes.want() // its work may come here next
	}
	w.tellNews() // if only the connection was lost, its answer says so
}

// liveProcess returns the process of another node; 0 if that is gone or has sent no news, or if id is empty.
func (w *Warden) liveProcess(id peer.NodeID) uint64 {
	if id == "" {
		return 0
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if n := w.node(id); !n.gone {
		return n.process
	}
	return 0
}

func (w *Warden) stopsOnPurpose(id peer.NodeID) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.node(id).stopping
}

// Crash implements [suspicion.Warden].
func (w *Warden) Crash(id string) (last time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for other, n := range w.nodes {
		if (id == "" || id == string(other)) && n.crashed.After(last) {
			last = n.crashed
		}
	}
	return last
}

// MayCrashNode implements [suspicion.Warden].
func (w *Warden) MayCrashNode(work history.Work) bool {
	return w.cfg.InGo(work) && !slices.Contains(w.cfg.Own, work.Name)
}

// Survey implements [leader.Dispatcher]. A new leader also needs to know whether a process has died.
func (w *Warden) Survey(ctx context.Context, partition uint32, epoch uint64) []contract.AttemptID {
	var wg sync.WaitGroup
	defer wg.Wait()
	for _, id := range w.cfg.Nodes() {
		if w.liveProcess(id) == 0 {
			wg.Go(func() { w.Greet(ctx, id) })
		}
	}
	return w.Dispatcher.Survey(ctx, partition, epoch)
}

// Greet exchanges news with a node. Call it for each new process, before that gets attempts.
func (w *Warden) Greet(ctx context.Context, id peer.NodeID) { w.exchange(ctx, id, nil) }

func (w *Warden) greetAll(ctx context.Context, nodes []peer.NodeID) {
	var wg sync.WaitGroup
	for _, id := range nodes {
		wg.Go(func() { w.Greet(ctx, id) })
	}
	wg.Wait()
}

func (w *Warden) tellNews() {
	chans.Signal(w.news)
}

// spreadNews tells all nodes whenever there is news, until the node stops.
func (w *Warden) spreadNews() {
	prune := idle.Of(w.cfg.Ctx).After(prunePause)
	for {
		var again <-chan time.Time
		if slices.ContainsFunc(w.cfg.Nodes(), w.lacksNews) {
			again = time.After(newsTimeout)
		}
		select {
		case <-w.cfg.Ctx.Done():
			return
		case <-w.news:
		case <-again:
		case <-prune:
			prune = idle.Of(w.cfg.Ctx).After(prunePause)
			if w.table.prune() {
				w.saveActivities()
				w.Turns.wake()
			}
			continue
		}
		w.mu.Lock()
		passed := w.passed
		w.passed = nil
		w.mu.Unlock()
		w.clearAttempts(passed)
		for _, id := range w.cfg.Nodes() {
			w.cfg.Tasks.Go(func() { w.exchange(w.cfg.Ctx, id, passed) })
		}
		chans.Sleep(w.cfg.Ctx, newsPause)
	}
}

// lacksNews reports whether a node that the membership takes for alive is gone, or lacks records.
func (w *Warden) lacksNews(id peer.NodeID) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return id != w.cfg.Self && (w.node(id).gone || w.node(id).has < w.table.presentVersion())
}

// newsFor returns the news for a node. Its records are the changes of the table from one version to another.
func (w *Warden) newsFor(id peer.NodeID, passed []contract.AttemptID) (n news, from, to uint64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	self, from := w.nodes[w.cfg.Self], w.node(id).has
	changed, to := w.table.since(from)
	n = news{
		Process: self.process, Program: self.program, Started: self.started, Uptime: time.Since(self.started),
		Died: w.died, Stopping: w.stopping, recordList: listOf(changed), Passed: passed,
	}
	for s, until := range self.closed {
		if left := time.Until(until); left > 0 {
			n.Closed = append(n.Closed, closure{s, left})
		}
	}
	self.dropOldClaims(time.Now())
	for c, until := range self.claims {
		n.Claims = append(n.Claims, toldClaim{c, time.Until(until)})
	}
	return n, from, to
}

// exchange sends news to a node, and takes its news. The next message makes up for one that is lost,
// except for Passed. An attempt whose pass is lost only keeps its level.
func (w *Warden) exchange(ctx context.Context, id peer.NodeID, passed []contract.AttemptID) {
	if id == w.cfg.Self {
		return
	}
	told, from, to := w.newsFor(id, passed)
	theirs, err := methodNews.Call(ctx, w.cfg.RPC.Within(newsTimeout), id, told)
	if err != nil {
		w.cfg.Log.Debug("could not exchange news about suspects", "peer", id, "error", err)
		return
	}
	w.hear(id, theirs)
	w.mu.Lock()
	defer w.mu.Unlock()
	if n := w.node(id); n.has >= from { // otherwise a new process has answered, which lacks the older records
		n.has = max(n.has, to)
	} else {
		w.tellNews()
	}
}

func (w *Warden) handleNews(_ context.Context, from peer.NodeID, theirs news) (news, error) {
	w.hear(from, theirs)
	answer, _, _ := w.newsFor(from, nil)
	return answer, nil
}

// hear takes the news of another node.
func (w *Warden) hear(from peer.NodeID, theirs news) {
	now := time.Now()
	w.mu.Lock()
	n := w.node(from)
	if n.process != theirs.Process {
		*n = node{met: true, process: theirs.Process, program: theirs.Program, started: theirs.Started, crashed: n.crashed}
		if began := now.Add(-theirs.Uptime); theirs.Died && began.After(n.crashed) {
			n.crashed = began
		}
	}
	n.gone, n.stopping, n.closed = false, n.stopping || theirs.Stopping, make(map[scope]time.Time)
	for _, c := range theirs.Closed {
		n.closed[c.Scope] = now.Add(c.For)
		w.anyClosed.Store(true)
	}
	n.dropOldClaims(now)
	for _, c := range theirs.Claims {
		w.addClaim(n, c.Claim, now.Add(c.For))
	}
	w.mu.Unlock()
	activities, turns := theirs.mergeInto(&w.table)
	if activities {
		w.saveActivities()
		w.wakeLeaders()
	}
	if turns {
		w.Turns.wake()
	}
	w.clearAttempts(theirs.Passed)
}

func (w *Warden) clearAttempts(passed []contract.AttemptID) {
	if len(passed) == 0 {
		return
	}
	for l := range w.cfg.Leaders {
		l.AttemptsCleared(passed)
	}
}
