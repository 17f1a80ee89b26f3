package leader

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/valuefiles"
	"github.com/reprise-run/reprise/partition"
)

// fakeLog is a log of one replica: an entry is committed when it is applied.
type fakeLog struct {
	db       *pebble.DB
	epoch    uint64
	advanced chan struct{}
	// proposing and applying get each entry. They may be nil.
	proposing func(epoch, index uint64, batch []byte)
	applying  func(epoch, index uint64)

	mu       sync.Mutex
	entries  [][]byte // proposed and not applied
	proposed uint64
	applied  uint64
	held     bool // entries wait for commit
	over     bool
	confirms error
	// left is how many more entries are applied before the log crashes. Negative: it does not.
	left int
}

func openState(t testing.TB) *pebble.DB { return openStateWith(t, &pebble.Options{}) }

func openStateWith(t testing.TB, options *pebble.Options) *pebble.DB {
	t.Helper()
	options.FS, options.DisableWAL, options.Logger = vfs.NewMem(), true, quiet{}
	// The writer of older formats pools channels, which would pass from one synctest bubble to the next.
	options.FormatMajorVersion = pebble.FormatNewest
	// The usual scheduler wakes up ten times in each simulated second.
	options.Experimental.CompactionScheduler = pebble.NewConcurrencyLimitSchedulerWithNoPeriodicGrantingForTest()
	db, err := pebble.Open("", options)
	if err != nil {
		t.Fatal(err)
	}
	return db
}

type quiet struct{}

func (quiet) Infof(string, ...any)         {}
func (quiet) Errorf(string, ...any)        {}
func (quiet) Fatalf(f string, args ...any) { panic(fmt.Sprintf(f, args...)) }

func newFakeLog(db *pebble.DB, epoch uint64) *fakeLog {
	return &fakeLog{db: db, epoch: epoch, advanced: make(chan struct{}, 1), left: -1}
}

func (l *fakeLog) Epoch() uint64             { return l.epoch }
func (l *fakeLog) Advanced() <-chan struct{} { return l.advanced }
func (l *fakeLog) State() pebble.Reader      { return l.db }

func (l *fakeLog) Confirm(context.Context) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.confirms
}

func (l *fakeLog) Applied() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.applied
}

func (l *fakeLog) Freeze(sequence uint64) (*valuefiles.Iterator, error) {
	if l.Applied() != sequence {
		return nil, errors.New("a later entry is applied")
	}
	return (*valuefiles.Files)(nil).NewIter(l.db, nil)
}

func (l *fakeLog) Propose(batch []byte) (uint64, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.over {
		return 0, errors.New("the leadership is over")
	}
	l.proposed++
	batch = slices.Clone(batch)
	l.entries = append(l.entries, batch)
	if l.proposing != nil {
		l.proposing(l.epoch, l.proposed, batch)
	}
	if !l.held {
		l.applyLocked(len(l.entries))
	}
	return l.proposed, nil
}

// commit applies up to n entries.
func (l *fakeLog) commit(n int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.applyLocked(min(n, len(l.entries)))
}

func (l *fakeLog) hold(held bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.held = held
	if !held {
		l.applyLocked(len(l.entries))
	}
}

func (l *fakeLog) applyLocked(n int) {
	for ; n > 0 && l.left != 0; n-- {
		l.left--
		b := l.db.NewBatch()
		if err := b.SetRepr(l.entries[0]); err != nil {
			panic(err)
		}
		if err := l.db.Apply(b, pebble.NoSync); err != nil {
			panic(err)
		}
		l.entries = l.entries[1:]
		l.applied++
		if l.applying != nil {
			l.applying(l.epoch, l.applied)
		}
	}
	if l.left == 0 {
		l.held = true
	}
	select {
	case l.advanced <- struct{}{}:
	default:
	}
}

// crashed reports whether the log has crashed, as left says.
func (l *fakeLog) crashed() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.left == 0
}

// fakeExecutor runs the programs of this package's tests; see programs.
type fakeExecutor struct {
	// instead replaces the programs if it is set.
	instead func(contract.EpisodeRequest) (history.Episode, error)

	mu       sync.Mutex
	bound    map[string]bool             // by name
	versions map[string][]string         // by name: the only versions that are bound
	older    bool                        // versions also run instances of older ones
	lacking  map[history.InstanceID]bool // instances whose code lacks a local activity
	broken   map[string]bool             // names whose code does not fit the history
	failing  map[string]bool             // names whose episodes fail for a reason that may pass
	slow     map[string]chan struct{}    // names whose episodes wait until it is closed
	episodes int
	note     func(format string, args ...any)
}

func newFakeExecutor() *fakeExecutor {
	return &fakeExecutor{
		bound: map[string]bool{}, versions: map[string][]string{}, lacking: map[history.InstanceID]bool{}, broken: map[string]bool{}, failing: map[string]bool{},
		slow: map[string]chan struct{}{}, note: func(string, ...any) {},
	}
}

// unbound says why a name and version have no code. It returns nil if they have. Call it with
// mu held. Versions compare as text here.
func (x *fakeExecutor) unbound(name, version string) error {
	bound, versioned := x.versions[name]
	fits := func(v string) bool { return v == version || x.older && version < v }
	switch {
	case x.bound["-"+name]:
		return contract.ErrUnbound
	case versioned && !slices.ContainsFunc(bound, fits):
		return fmt.Errorf("%w %q in version %q", contract.ErrUnbound, name, version)
	}
	return nil
}

// release lets the slow episodes of a name go on.
func (x *fakeExecutor) release(name string) {
	x.mu.Lock()
	defer x.mu.Unlock()
	close(x.slow[name])
	delete(x.slow, name)
}

// repair makes the code of a name fit the histories.
func (x *fakeExecutor) repair(name string) {
	x.mu.Lock()
	defer x.mu.Unlock()
	delete(x.broken, name)
}

func (x *fakeExecutor) Forget(contract.ExecutionKey) {}
func (x *fakeExecutor) ForgetEpoch(uint32, uint64)   {}

func (x *fakeExecutor) Episode(ctx context.Context, req contract.EpisodeRequest) (history.Episode, error) {
	if x.instead != nil {
		return x.instead(req)
	}
	name, _, _ := strings.Cut(req.Name, ":")
	x.mu.Lock()
	x.episodes++
	lacking := x.lacking[req.Key.Instance]
	unbound, broken, failing, gate := x.unbound(name, req.Version), x.broken[name], x.failing[name], cmp.Or(x.slow[name], x.slow[string(req.Key.Instance)])
	x.mu.Unlock()
	if gate != nil {
		select {
		case <-gate:
		case <-ctx.Done():
			return history.Episode{}, ctx.Err()
		}
	}
	switch {
	case unbound != nil:
		return history.Episode{}, unbound
	case lacking:
		return history.Episode{}, contract.ErrNoLocal
	case failing:
		return history.Episode{}, errors.New("a passing error")
	case broken:
		return history.Episode{}, &history.NondeterminismError{EventIndex: 3, Recorded: "activity a", Decided: "activity b", Site: "code.go:12"}
	}
	if name == "declared" && req.NeedsSetup {
		return setUpDeclared(req), nil
	}
	past, err := req.History(ctx)
	if err != nil {
		return history.Episode{}, err
	}
	arrived, unrecorded := refuse(req)
	program, loud := strings.CutPrefix(strings.Replace(req.Name, "declared:", "seq:", 1), "loud:")
	run, err := replay(program, append(past, arrived...))
	if loud {
		run.Published = []history.Published{{Stream: "s", Value: fmt.Append(nil, "p", req.Episodes)}}
	}
	run.Unrecorded = append(unrecorded, run.Unrecorded...)
	if err != nil {
		return history.Episode{}, err
	}
	x.note("episode %d of %s: %d past, %d arrived", req.Episodes, req.Key.Instance, len(past), len(req.Arrived))
	return run, nil
}

// fakeTransport keeps the messages that it gets, until the test answers.
type fakeTransport struct {
	mu   sync.Mutex
	runs []sentRun
	note func(format string, args ...any)
}

// sentRun is a run of messages that waits for its answer.
type sentRun struct {
	run  LaneRun
	done func(LaneAnswer, error)
}

func (f *fakeTransport) Send(run LaneRun, done func(LaneAnswer, error)) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.runs = append(f.runs, sentRun{run, done})
	f.note("send to %d%s", run.To, describeRun(run))
}

// next takes the oldest run of messages.
func (f *fakeTransport) next() sentRun {
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.runs) == 0 {
		return sentRun{done: func(LaneAnswer, error) { f.note("there is nothing to answer") }}
	}
	r := f.runs[0]
	f.runs = f.runs[1:]
	return r
}

func describeRun(run LaneRun) string {
	var out strings.Builder
	for _, ref := range run.Asked {
		fmt.Fprintf(&out, "\n  has %s room?", ref.ID)
	}
	for i, data := range run.Messages {
		l, err := partition.DecodeOutboxMessage(data)
		if err != nil {
			return err.Error()
		}
		if i == 3 && len(run.Messages) > 5 {
			fmt.Fprintf(&out, "\n  … and %d more", len(run.Messages)-i)
			break
		}
		fmt.Fprintf(&out, "\n  %d: %s to %s %.8s: %s", run.First+uint64(i), l.From, l.To, l.ToExecution, history.Describe(l.Event))
	}
	return out.String()
}

// fakeDispatcher keeps the attempts that it gets.
type fakeDispatcher struct {
	mu       sync.Mutex
	room     int // negative: no limit
	unbound  map[string]bool
	given    []contract.ActivityTask
	canceled []contract.AttemptID
	survey   []contract.AttemptID
	hold     chan struct{} // the survey waits until it is closed
	note     func(format string, args ...any)
}

func newFakeDispatcher() *fakeDispatcher {
	return &fakeDispatcher{room: -1, unbound: map[string]bool{}, note: func(string, ...any) {}}
}

// surveyGiven lets the survey find all attempts that the nodes were given.
func (d *fakeDispatcher) surveyGiven() {
	for _, task := range d.given {
		d.survey = append(d.survey, task.Attempt)
	}
}

func (d *fakeDispatcher) setRoom(room int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.room = room
}

func (d *fakeDispatcher) Dispatch(task contract.ActivityTask) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.room == 0 || d.unbound[task.Name] {
		d.note("no room for %s", describeAttempt(task.Attempt))
		return false
	}
	d.room--
	d.given = append(d.given, task)
	text := fmt.Sprintf("dispatch %s %s number=%d input=%s", describeAttempt(task.Attempt), task.Name, task.Number, short(task.Input))
	if id := task.Attempt; task.Key != fmt.Sprintf("%s/%s/%s/%d", id.Hub, id.Instance, id.Execution, id.TaskID) {
		text += " key=" + task.Key
	}
	if task.Progress != nil {
		text += " progress=" + short(task.Progress)
	}
	d.note("%s", text)
	return true
}

func (d *fakeDispatcher) HasRoom(w history.Work, o *history.TaskOptions, attempts int) bool {
	if d.Obstacle(w, o) != nil {
		return false
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.room < 0 || d.room >= attempts
}

func (d *fakeDispatcher) Obstacle(w history.Work, o *history.TaskOptions) error {
	name := w.Name
	d.mu.Lock()
	defer d.mu.Unlock()
	switch {
	case o != nil && len(o.Nodes) > 0:
		return fmt.Errorf("%w: no node has the labels %s", ErrNoNode, history.DescribeLabels(o.Nodes))
	case d.unbound[name]:
		return ErrNoNode
	case d.room == 0:
		return errors.New("all nodes are full")
	}
	return nil
}

func (d *fakeDispatcher) Overdue(string) int { return 0 }

func (d *fakeDispatcher) Node(contract.AttemptID) string { return "n1" }

func (d *fakeDispatcher) Cancel(id contract.AttemptID, reason string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.canceled = append(d.canceled, id)
	if reason != "" {
		reason = ": " + reason
	}
	d.note("cancel %s%s", describeAttempt(id), reason)
}

func (d *fakeDispatcher) Survey(ctx context.Context, _ uint32, _ uint64) []contract.AttemptID {
	d.mu.Lock()
	hold := d.hold
	d.mu.Unlock()
	if hold != nil {
		select {
		case <-hold:
		case <-ctx.Done():
		}
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.survey
}

func describeAttempt(id contract.AttemptID) string {
	return fmt.Sprintf("%s#%d fence=%d.%d", id.Instance, id.TaskID, id.Fence.Epoch, id.Fence.N)
}

func short(p history.Payload) string {
	if len(p) > 40 {
		return fmt.Sprintf("%d bytes", len(p))
	}
	return string(p)
}

// Query answers how many events are recorded. It waits like an episode if the program is slow.
func (x *fakeExecutor) Query(ctx context.Context, q contract.Inquiry) (api.QueryAnswer, error) {
	name, _, _ := strings.Cut(q.Execution.Name, ":")
	x.mu.Lock()
	unbound, gate := x.unbound(name, q.Execution.Version), x.slow[name]
	x.mu.Unlock()
	if gate != nil {
		select {
		case <-gate:
		case <-ctx.Done():
			return api.QueryAnswer{}, ctx.Err()
		}
	}
	past, err := q.Execution.History(ctx)
	switch {
	case unbound != nil:
		return api.QueryAnswer{}, unbound
	case err != nil:
		return api.QueryAnswer{}, err
	case q.Query == "refuse":
		return api.QueryAnswer{Failure: &history.Failure{Message: "no"}}, nil
	case q.Query != "events":
		return api.QueryAnswer{}, fmt.Errorf("%w: query %q", contract.ErrNoHandler, q.Query)
	}
	x.note("query of %s: %d episodes", q.Execution.Key.Instance, q.Execution.Episodes)
	return api.QueryAnswer{Result: history.Payload(fmt.Sprintf("%d events", len(past)))}, nil
}
