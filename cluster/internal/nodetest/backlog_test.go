//go:build long

package nodetest

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/cluster/internal/route"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/leader"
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
	FailsAt    int // the letter whose step fails once
}

var (
	readMail  = reprise.NewOrchestrator[mailbox, int]("read-mail")
	mailEvent = reprise.NewEvent[letter]("letter")
	mailOpen  = reprise.NewEvent[letter]("open")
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
		if !m.Open {
			_, err = mailOpen.Await(o)
			m.Open = true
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
	if m.Polls {
		l, _, err = mailEvent.TryReceive(o)
	} else {
		l, err = mailEvent.Await(o)
	}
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

// openMailbox starts the nodes and a run, sends it all its letters, and lets it begin.
func (w *testCluster) openMailbox(m mailbox, letterBytes int, nodes ...string) leader.InstanceRef {
	w.bind = bindMail
	w.configure = func(c *cluster.Config) {
		c.Partitions, c.TuneRaft = 1, func(c *raftlog.Config) { c.SnapshotLogBytes = 1 << 40 } // the log keeps all that is written
	}
	for _, name := range nodes {
		w.start(name, len(nodes))
	}
	w.ready()
	ref, random := w.launch(w.nodes["a"], startOf(readMail.Name(), "mailbox", m)), rand.NewChaCha8([32]byte{})
	for n := 1; n <= m.Want+1; n++ {
		l, name := letter{n, make([]byte, letterBytes*3/4)}, mailEvent.Name()
		_, _ = random.Read(l.Text) // never fails
		if n > m.Want {
			l, name = letter{}, mailOpen.Name()
		}
		req := leader.RaiseRequest{Instance: ref, Name: name, Data: route.MustJSON(l), Identity: leader.RequestIdentity{ID: fmt.Sprint(n), Sent: time.Now()}}
		if err := w.nodes["a"].Raise(w.within(time.Minute), req); err != nil {
			w.t.Fatal(err)
		}
	}
	return ref
}

// readsAllMail waits for the end of the run. The logs of node a must stay below so many bytes.
func (w *testCluster) readsAllMail(ref leader.InstanceRef, limit int) {
	w.t.Helper()
	for began := time.Now(); ; time.Sleep(mailStep) { // simulated; the logs are measured while the run reads
		in, err := w.nodes["a"].Status(w.within(time.Minute), leader.StatusRequest{Instance: ref})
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
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T, w *testCluster) {
				w.readsAllMail(w.openMailbox(c.mailbox, c.bytes, "a"), c.Want*(8*c.bytes+perExecution))
			})
		})
	}
}

// A run fails while most of its backlog is in the inbox. Its rewind gets all of it.
func TestBacklogSurvivesARewind(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		const letters, letterBytes = 24, 1 << 20
		ref := w.openMailbox(mailbox{Want: letters, Each: true, Step: "call", FailsAt: 3}, letterBytes, "a")
		if in, err := w.nodes["a"].Wait(w.within(time.Minute), leader.WaitRequest{Instance: ref, Ended: true}); err != nil || in.Status != history.Failed {
			t.Fatalf("the run is %v: %v", in.Status, err)
		}
		if err := w.nodes["a"].Rewind(w.within(time.Minute), leader.RewindRequest{Instance: ref, Identity: leader.RequestIdentity{ID: "rewind", Sent: time.Now()}}); err != nil {
			t.Fatal(err)
		}
		w.readsAllMail(ref, 12*letters*letterBytes)
	})
}

// A run whose backlog stays in its inbox answers queries, says what it waits for, and survives its leader.
func TestBacklogSurvivesLeaders(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		const letters = 200
		ref := w.openMailbox(mailbox{Want: letters, Each: true, Step: "sleep"}, 500, "a", "b", "c")
		for _, name := range []string{"a", "b", "c"} {
			time.Sleep(10*mailStep + mailStep/2) // it reads some letters
			n := w.nodes["a"]
			answer, err := n.Query(w.within(time.Minute), leader.QueryRequest{Instance: ref, Name: mailRead.Name()})
			if got := string(answer.Result); err != nil || got == "" || got == fmt.Sprint(letters) {
				t.Errorf("a query in between got %q, %v", got, err)
			}
			in, err := n.Status(w.within(time.Minute), leader.StatusRequest{Instance: ref})
			if err != nil || len(in.Causes) != 1 || in.Causes[0].Kind != history.WaitsForTimer || len(in.Untaken) <= history.MaxUntaken {
				t.Errorf("it waits for %+v, and lists %d events: %v", in.Causes, len(in.Untaken), err)
			}
			w.crash(name)
			w.start(name, 3)
			w.ready()
		}
		w.readsAllMail(ref, letters*35_000)
	})
}
