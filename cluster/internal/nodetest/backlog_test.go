//go:build long

package nodetest

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/cluster/internal/member/route"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/raftlog"
)

type letter struct {
	Number int
	Text   []byte
}

// mailbox is the state of a run that reads Want letters, once the event "open" has come.
type mailbox struct {
	Want, Read int
	Open       bool
	Step       string // for each letter
	Prepare    bool   // each execution begins with an activity
	Each       bool   // it continues as new after each letter, and not when the history is long
	Polls      bool
	Deadline   bool   // each execution races its letters against a timer
	Listens    bool   // a coroutine waits for the event "stop"
	FailsAt    int    // the letter whose step fails once
	Race       string // what its second execution does instead; see [mailbox.race]
}

var (
	readMail  = reprise.NewOrchestrator[mailbox, int]("read-mail")
	mailEvent = reprise.NewEvent[letter]("letter")
	mailOpen  = reprise.NewEvent[letter]("open")
	mailStop  = reprise.NewEvent[letter]("stop")
	mailRead  = reprise.NewQuery[reprise.None, int]("read")
	fileMail  = reprise.NewActivity[int, int]("file-mail")
)

const (
	mailStep = 100 * time.Millisecond
	badMail  = 1 << 20 // an input that fileMail refuses once
)

func bindMail(r *reprise.Registry, _ string) {
	var refused atomic.Bool
	reprise.Bind(r, fileMail, func(_ context.Context, n int) (int, error) {
		time.Sleep(mailStep) // so that a test can look in between
		if n == badMail && !refused.Swap(true) {
			return 0, reprise.NonRetryable(errors.New("refused"))
		}
		return n, nil
	})
	reprise.Bind(r, readMail, func(o *reprise.Orchestration, m mailbox) (_ int, err error) {
		mailRead.Handle(o, func(reprise.None) (int, error) { return m.Read, nil })
		if m.Open && m.Race != "" {
			return 0, m.race(o)
		}
		if !m.Open {
			_, err = mailOpen.Await(o)
			if m.Open = true; m.Race != "" {
				return 0, readMail.ContinueAsNew(o, m)
			}
		}
		if m.Listens {
			o.Go(func(o *reprise.Orchestration) { _, _ = mailStop.Await(o) }) // it ends with the execution
		}
		if m.Prepare && err == nil {
			_, err = fileMail.Call(o, 0)
		}
		for more := true; err == nil && more && !o.ShouldContinueAsNew(); more = !m.Each {
			if err = m.readOne(o); m.Read == m.Want {
				return m.Read, err
			}
		}
		if err != nil {
			return m.Read, err
		}
		return 0, readMail.ContinueAsNew(o, m)
	})
}

func (m *mailbox) readOne(o *reprise.Orchestration) (err error) {
	var l letter
	switch {
	case m.Polls:
		l, _, err = mailEvent.TryReceive(o)
	case m.Deadline:
		next := mailEvent.Receive(o)
		if _, err = reprise.First(o, next, o.Timer(time.Hour)); err == nil {
			l, err = next.Await(o)
		}
	default:
		l, err = mailEvent.Await(o)
	}
	return m.file(o, l, err)
}

func (m *mailbox) file(o *reprise.Orchestration, l letter, err error) error {
	if m.Read++; err != nil || l.Number != m.Read {
		return errors.Join(err, fmt.Errorf("got letter %d, want %d", l.Number, m.Read))
	}
	if l.Number == m.FailsAt {
		l.Number = badMail
	}
	switch m.Step {
	case "call":
		_, err = fileMail.Call(o, l.Number)
	case "sleep":
		err = o.Sleep(mailStep)
	case "two calls":
		other := fileMail.Start(o, -l.Number)
		if _, err = fileMail.Call(o, l.Number); err == nil {
			_, err = other.Await(o)
		}
	}
	return err
}

// race lets a step finish, and then compares that with the letters and the "stop" behind them. These have all come earlier.
func (m *mailbox) race(o *reprise.Orchestration) error {
	stop, deadline := mailStop.Receive(o), o.Timer(mailStep/2)
	if m.Race != "First" {
		if _, err := deadline.Await(o); err != nil {
			return err
		}
	}
	if m.Race == "Done" {
		if !stop.Done() {
			return errors.New("stop has not come")
		}
		return nil
	}
	for {
		var first int
		var err error
		next := mailEvent.Receive(o)
		if m.Race == "WaitUntil" {
			err = o.WaitUntil(func() bool {
				first = slices.Index([]bool{next.Done(), m.Read == m.Want && stop.Done(), deadline.Done()}, true)
				return first >= 0
			})
		} else {
			first, err = reprise.First(o, deadline, stop, next)
			first = 2 - first
		}
		switch {
		case err != nil || first == 1 && m.Read == m.Want:
			return err
		case first != 0:
			return fmt.Errorf("future %d has won after %d letters", first, m.Read)
		}
		if m.Step = ""; m.Read < 3 { // then it reads faster than it gets letters
			m.Step = "call"
		}
		l, err := next.Await(o)
		if err = m.file(o, l, err); err != nil {
			return err
		}
	}
}

// openMailbox starts the nodes and a run, sends it all its letters, and lets it begin.
func openMailbox(w *testCluster, m mailbox, letterBytes int, nodes ...string) api.InstanceRef {
	w.bind = bindMail
	w.configure = func(c *cluster.Config) {
		c.Partitions, c.TuneRaft = 1, func(c *raftlog.Config) { c.SnapshotLogBytes = 1 << 40 } // the log keeps all that is written
	}
	for _, name := range nodes {
		w.start(name, len(nodes))
	}
	w.ready()
	ref, random := w.launch(w.nodes["a"], startOf(readMail.Name(), "mailbox", m)), rand.NewChaCha8([32]byte{})
	names := slices.Repeat([]string{mailEvent.Name()}, m.Want)
	if m.Race != "" {
		names = append(names, mailStop.Name())
	}
	for n, name := range append(names, mailOpen.Name()) {
		var l letter
		if n < m.Want {
			l = letter{n + 1, make([]byte, letterBytes*3/4)}
			_, _ = random.Read(l.Text) // never fails
		}
		req := api.RaiseRequest{Instance: ref, Name: name, Data: route.MustJSON(l), Identity: api.RequestIdentity{ID: fmt.Sprint(n), Sent: time.Now()}}
		if err := w.nodes["a"].Raise(w.within(time.Minute), req); err != nil {
			w.t.Fatal(err)
		}
	}
	return ref
}

// readsAllMail waits for the end of the run. The logs of node a must stay below so many bytes.
func readsAllMail(w *testCluster, ref api.InstanceRef, limit int) {
	w.t.Helper()
	for began := time.Now(); ; time.Sleep(mailStep) { // simulated; the logs are measured while the run reads
		in, err := w.nodes["a"].Status(w.within(time.Minute), api.StatusRequest{Instance: ref})
		written := 0
		for _, g := range w.nodes["a"].groups() {
			written += int(g.Stats().LogBytes)
		}
		switch {
		case written > limit:
			w.t.Fatalf("the logs have %d bytes; at most %d are right", written, limit)
		case err == nil && in.Status == history.Completed:
			w.t.Logf("the logs have %d of %d bytes", written, limit)
			return
		case err != nil || in.Status.Ended() || time.Since(began) > 5*time.Minute:
			w.t.Fatalf("the run is %v: %+v, %v", in.Status, in.Failure, err)
		}
	}
}

// Each waiting event is written a few times, however many wait and however often the run continues as new.
func TestBacklogIsWrittenAFewTimes(t *testing.T) {
	// An execution writes the few events again that it has got ahead.
	const large, small, perExecution = 100_000, 500, 30_000
	for name, c := range map[string]struct {
		mailbox
		bytes int
	}{
		"loop":                     {mailbox{Want: 120, Step: "call"}, large},
		"step before the loop":     {mailbox{Want: 120, Step: "call", Prepare: true}, large},
		"parallel steps":           {mailbox{Want: 120, Step: "two calls", Prepare: true}, large},
		"one each":                 {mailbox{Want: 200, Each: true}, small},
		"one each, with a call":    {mailbox{Want: 200, Each: true, Step: "call", Prepare: true}, small},
		"one each, with a sleep":   {mailbox{Want: 200, Each: true, Step: "sleep"}, small},
		"one each, by TryReceive":  {mailbox{Want: 200, Each: true, Step: "call", Polls: true}, small},
		"one large each, and call": {mailbox{Want: 40, Each: true, Step: "call"}, large},
		"one each, parallel steps": {mailbox{Want: 200, Each: true, Step: "two calls"}, small},
		"one each, and a deadline": {mailbox{Want: 200, Each: true, Step: "sleep", Deadline: true}, small},
		"one each, and a stop":     {mailbox{Want: 200, Each: true, Step: "call", Listens: true}, small},
		"one large each, and all":  {mailbox{Want: 40, Each: true, Step: "two calls", Deadline: true, Listens: true}, large},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T, w *testCluster) {
				readsAllMail(w, openMailbox(w, c.mailbox, c.bytes, "a"), c.Want*(8*c.bytes+perExecution))
			})
		})
	}
}

// An outcome gets its turn before the events in the inbox, but the code sees them in the order in which they have come.
func TestBacklogKeepsItsPlaceInRaces(t *testing.T) {
	for _, race := range []string{"First", "First after Await", "WaitUntil", "Done"} {
		t.Run(race, func(t *testing.T) {
			bubble(t, func(t *testing.T, w *testCluster) {
				readsAllMail(w, openMailbox(w, mailbox{Want: 100, Race: race}, 500, "a"), 2<<20)
			})
		})
	}
}

// Another leader, and another process for the code, know only from the history which events an outcome has overtaken.
func TestBacklogKeepsItsPlaceThroughCrashes(t *testing.T) {
	for name, m := range map[string]mailbox{
		"First":     {Race: "First"},
		"WaitUntil": {Race: "WaitUntil"},
		"one each":  {Each: true, Prepare: true, Step: "two calls", Deadline: true, Listens: true},
	} {
		for _, onWorker := range []bool{false, true} {
			t.Run(fmt.Sprint(name, ", on a worker: ", onWorker), func(t *testing.T) {
				bubble(t, func(t *testing.T, w *testCluster) {
					m.Want, w.bindsNothing = 100, onWorker
					nodes, worker := []string{"a", "b", "c"}, (*testGoWorker)(nil)
					ref := openMailbox(w, m, 500, nodes...)
					for round := range 3 {
						if onWorker {
							r := reprise.NewRegistry()
							bindMail(r, "")
							worker = w.goWorker(fmt.Sprint("w", round), "a", r)
						}
						if round == 2 {
							break
						}
						leads, turns := "", 1+round
						if m.Each { // each execution has a new history
							turns = 1
						}
						for began := time.Now(); leads == ""; time.Sleep(mailStep / 10) { // simulated; a step takes ten rounds
							leads = leaderIfOvertaken(w, ref, turns)
							if time.Since(began) > 2*time.Minute {
								t.Fatalf("no outcome has overtaken the letters; the run is %v", w.status(w.nodes["a"], ref).Status)
							}
						}
						if onWorker {
							worker.moveTo(nil)
						}
						w.crash(leads)
						w.start(leads, len(nodes))
						w.ready()
					}
					readsAllMail(w, ref, 8<<20)
				})
			})
		}
	}
}

// leaderIfOvertaken returns the leader of a run, if its history has at least so many turns that have overtaken events.
func leaderIfOvertaken(w *testCluster, ref api.InstanceRef, turns int) string {
	page, err := w.nodes["a"].History(w.within(time.Minute), api.HistoryRequest{Instance: ref})
	for _, e := range page.Events {
		if note, _ := e.Note(); len(note.Overtaken) > 0 {
			turns--
		}
	}
	for name, n := range w.nodes {
		if p, _ := n.Router.PartitionOf(ref); err == nil && turns <= 0 && n.Replicas.Leads(p) {
			return name
		}
	}
	return ""
}

// A deadline has overtaken the backlog. After a rewind the letters still come first.
func TestOvertakenEventsAfterARewind(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		ref := openMailbox(w, mailbox{Want: 100, Race: "First", FailsAt: 3}, 500, "a")
		n := w.nodes["a"]
		if in, err := n.Wait(w.within(time.Minute), api.WaitRequest{Instance: ref, Ended: true}); err != nil || in.Status != history.Failed {
			t.Fatalf("the run is %v: %v", in.Status, err)
		}
		if err := n.Rewind(w.within(time.Minute), api.RewindRequest{Instance: ref, Identity: api.RequestIdentity{ID: "rewind", Sent: time.Now()}}); err != nil {
			t.Fatal(err)
		}
		readsAllMail(w, ref, 2<<20)
	})
}

// A fork lacks the events that were in the inbox, and must not wait for them.
func TestForkWaitsForNoOvertakenEvent(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		ref := openMailbox(w, mailbox{Want: 100, Race: "First"}, 500, "a")
		n := w.nodes["a"]
		readsAllMail(w, ref, 2<<20)
		for event := int64(24); event < 50; event++ { // at some of these, the code waits for the next letter
			fork := api.InstanceRef{Hub: ref.Hub, ID: history.InstanceID(fmt.Sprint("fork-", event))}
			_, err := n.Fork(w.within(time.Minute), cluster.AnewRequest{
				Instance: ref, Undone: allowRepeats, Event: event, As: fork.ID, Execution: history.ExecutionID(fmt.Sprintf("%032x", event)),
				Identity: api.RequestIdentity{ID: string(fork.ID), Sent: time.Now()},
			})
			if err != nil {
				t.Fatal(err)
			}
			if in, err := n.Wait(w.within(time.Minute), api.WaitRequest{Instance: fork, Ended: true}); err != nil || !in.Status.Ended() {
				t.Fatalf("the fork at event %d is %v: %v", event, in.Status, err)
			}
		}
	})
}

// A run fails while most of its backlog is in the inbox. Its rewind gets all of it.
func TestBacklogSurvivesARewind(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		const letters, letterBytes = 24, 1 << 20
		ref := openMailbox(w, mailbox{Want: letters, Each: true, Step: "call", FailsAt: 3}, letterBytes, "a")
		if in, err := w.nodes["a"].Wait(w.within(time.Minute), api.WaitRequest{Instance: ref, Ended: true}); err != nil || in.Status != history.Failed {
			t.Fatalf("the run is %v: %v", in.Status, err)
		}
		if err := w.nodes["a"].Rewind(w.within(time.Minute), api.RewindRequest{Instance: ref, Identity: api.RequestIdentity{ID: "rewind", Sent: time.Now()}}); err != nil {
			t.Fatal(err)
		}
		readsAllMail(w, ref, 12*letters*letterBytes)
	})
}

// A run whose backlog stays in its inbox answers queries, says what it waits for, and survives its leader.
func TestBacklogSurvivesLeaders(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		const letters = 200
		ref := openMailbox(w, mailbox{Want: letters, Each: true, Step: "sleep"}, 500, "a", "b", "c")
		for _, name := range []string{"a", "b", "c"} {
			time.Sleep(10*mailStep + mailStep/2) // it reads some letters
			n := w.nodes["a"]
			answer, err := n.Query(w.within(time.Minute), api.QueryRequest{Instance: ref, Name: mailRead.Name()})
			if got := string(answer.Result); err != nil || got == "" || got == fmt.Sprint(letters) {
				t.Errorf("a query in between got %q, %v", got, err)
			}
			in, err := n.Status(w.within(time.Minute), api.StatusRequest{Instance: ref})
			if err != nil || len(in.Causes) != 1 || in.Causes[0].Kind != history.WaitsForTimer || len(in.Untaken) <= history.MaxUntaken {
				t.Errorf("it waits for %+v, and lists %d events: %v", in.Causes, len(in.Untaken), err)
			}
			w.crash(name)
			w.start(name, 3)
			w.ready()
		}
		readsAllMail(w, ref, letters*35_000)
	})
}
