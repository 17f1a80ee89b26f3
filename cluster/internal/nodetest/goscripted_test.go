//go:build long

package nodetest

import (
	"bytes"
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/vmihailenco/msgpack/v5"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/internal/hosts/workers"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/steps"
	"github.com/reprise-run/reprise/internal/testing/dose"
	"github.com/reprise-run/reprise/internal/workerconn"
	"github.com/reprise-run/reprise/internal/workerwire"
)

// scriptedGoWorker is a Go worker that says whatever the test wants.
type scriptedGoWorker struct {
	*workerconn.Conn
	ended chan error // why its node has ended the stream
}

func scriptedOffer(orchestrators ...string) workerwire.Offer {
	return workerwire.Offer{
		Name: "scripted", About: history.GoWorker{Process: "p", Code: "c", Revision: 1}, Limits: [history.WorkKinds]int{8, 8, 8},
		Names: [history.WorkKinds][]string{history.OrchestratorWork: orchestrators},
	}
}

// scriptedGoWorker connects a worker that has not sent anything. answer gets each episode. more adds handlers.
func (w *testCluster) scriptedGoWorker(node string, hub history.TaskHub, answer func(steps.Request) []byte, more ...func(*workerconn.Conn, workerconn.Handlers)) scriptedGoWorker {
	ctx, cancel := context.WithCancel(w.t.Context())
	here, there := workerconn.Pipe(ctx)
	s := scriptedGoWorker{workerconn.New(ctx, here), make(chan error, 1)}
	h := workerconn.Handlers{
		Calls: make(map[workerconn.Method]func(context.Context, []byte) ([]byte, error)),
		Notes: map[workerconn.Method]func([]byte) error{workerwire.NoteWelcome: func([]byte) error { return nil }},
	}
	serve := steps.Seal(func(_ context.Context, method string, body []byte) ([]byte, error) {
		var req steps.Request
		if method != steps.MethodEpisode {
			return nil, nil
		} else if err := msgpack.Unmarshal(body, &req); err != nil {
			return nil, err
		}
		return answer(req), nil
	})
	for _, method := range steps.Methods() {
		h.Calls[workerconn.Method(method)] = func(ctx context.Context, body []byte) ([]byte, error) { return serve(ctx, method, body) }
	}
	for _, add := range more {
		add(s.Conn, h)
	}
	go s.Run(h)
	go func(n *testNode) {
		defer cancel()
		s.ended <- n.ConnectGoWorker(ctx, workers.Caller{Hub: hub}, there)
	}(w.nodes[node])
	return s
}

func (s scriptedGoWorker) offer(t *testing.T, o workerwire.Offer) {
	t.Helper()
	if err := workerwire.Send(s.Conn, workerwire.NoteOffer, o); err != nil {
		t.Fatal(err)
	}
}

// deeplyNested is a message with an unknown field of many arrays within each other.
func deeplyNested() []byte {
	return append(append([]byte{0x81, 0xa1, 'x'}, bytes.Repeat([]byte{0x91}, 400_000)...), 0)
}

func TestBadOffersOfGoWorkersAreRefused(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		w.start("n1", 1)
		w.ready()
		refused := func(s scriptedGoWorker, want string) {
			t.Helper()
			if err := <-s.ended; !strings.Contains(err.Error(), want) {
				t.Errorf("the stream ends with %q, want %q", err, want)
			}
		}
		for want, change := range map[string]func(*workerwire.Offer){
			`orchestrator "reprise.job" belongs to the cluster`: func(o *workerwire.Offer) { o.Names[history.OrchestratorWork] = []string{"reprise.job"} },
			`"reprise.job-change" belongs to the cluster`:       func(o *workerwire.Offer) { o.Names[history.ActivityWork] = []string{"reprise.job-change"} },
			`"reprise.schedule" belongs to the cluster`:         func(o *workerwire.Offer) { o.About.Withheld = map[string]string{"@reprise.schedule": "?"} },
			"not sorted":                  func(o *workerwire.Offer) { o.Names[history.EntityWork] = []string{"b", "a"} },
			"control characters":          func(o *workerwire.Offer) { o.Names[history.EntityWork] = []string{"a\x00"} },
			"must name its process":       func(o *workerwire.Offer) { o.About.Process = "" },
			"limits":                      func(o *workerwire.Offer) { o.Limits[history.EntityWork] = -1 },
			"name@version":                func(o *workerwire.Offer) { o.About.Versions = []string{"order"} },
			"at most 1048576 are allowed": func(o *workerwire.Offer) { o.Name = strings.Repeat("x", 1<<20) },
		} {
			s, o := w.scriptedGoWorker("n1", "default", nil), scriptedOffer()
			change(&o)
			s.offer(t, o)
			refused(s, want)
		}
		refused(w.scriptedGoWorker("n1", "default", nil), "has not said within")

		s := w.scriptedGoWorker("n1", "default", nil)
		if err := s.Note(workerwire.NoteOffer, deeplyNested()); err != nil {
			t.Fatal(err)
		}
		refused(s, "nests deeper")

		s = w.scriptedGoWorker("n1", "default", nil)
		for o := scriptedOffer(); o.About.Revision < 100; o.About.Revision++ {
			if workerwire.Send(s.Conn, workerwire.NoteOffer, o) != nil {
				break // it is disconnected already
			}
		}
		refused(s, "too often")
	})
}

func TestBadAnswersOfAGoWorkerHarmOnlyTheirInstances(t *testing.T) {
	dose.FullOnly(t, "it sends answers of many megabytes")
	bubble(t, func(t *testing.T, w *testCluster) {
		f := newShopFleet(w)
		decides := func(bodies ...history.Body) (e history.Episode) {
			for i, b := range bodies {
				e.Decided = append(e.Decided, history.Event{ID: int32(i), Body: b})
			}
			return e
		}
		huge := strings.Repeat("x", 3<<20)
		unrecordable := map[history.InstanceID]history.Episode{
			"an outcome":          decides(&history.TaskCompleted{}),
			"IDs out of order":    {Decided: []history.Event{{ID: 1, Body: &history.TimerCreated{}}, {ID: 1, Body: &history.TimerCreated{}}}},
			"a bad key":           decides(&history.UpdateCompleted{Request: "a\x00b", Sent: time.Now()}),
			"a reply from later":  decides(&history.UpdateCompleted{Request: "a", Sent: history.LastTime}),
			"another caller":      decides(&history.EntityOperationCalled{Target: "@a@b", Operation: "c", Section: history.NoID, Request: "of a client"}),
			"a long version":      decides(&history.TaskScheduled{Name: "a", Version: huge}),
			"no failure":          decides(&history.ExecutionCompleted{Status: history.Failed}),
			"an empty cause":      decides(&history.ExecutionCompleted{Status: history.Failed, Failure: &history.Failure{Inner: []*history.Failure{nil}}}),
			"a large record":      {Awaits: []string{huge}},
			"an unknown retry":    {Retries: []history.CodeRetry{{Kind: 99}}},
			"a refused non-event": {Unrecorded: []history.UnrecordedUpdate{{Index: 7, Failure: &history.Failure{}}}},
		}
		garbage := map[history.InstanceID][]byte{"empty": nil, "garbage": []byte("\xc1\xc1"), "nested": deeplyNested()}
		swollen, err := msgpack.Marshal(steps.Answer{Episode: history.EncodeEpisode(history.Episode{Awaits: make([]string, 5<<20)})})
		if err != nil {
			t.Fatal(err)
		}
		garbage["swollen"] = swollen
		var foreign atomic.Int32
		s := w.scriptedGoWorker("n2", "default", func(req steps.Request) []byte {
			if req.Key.Hub != "default" {
				foreign.Add(1)
			}
			episode, ok := unrecordable[req.Key.Instance]
			if !ok {
				return garbage[req.Key.Instance]
			}
			b, err := msgpack.Marshal(steps.Answer{Episode: history.EncodeEpisode(episode)})
			if err != nil {
				t.Error(err)
			}
			return b
		})
		s.offer(t, scriptedOffer("scripted"))
		w.until("the worker is known", func() bool { return w.nodeOfWorker("n1", "scripted") == "n2" })
		w.eventually(w.nodes["n1"], "leaders are spread", spreadAsPreferred)
		leaderships := func() uint64 {
			return w.nodes["n1"].leaderships() + w.nodes["n2"].leaderships() + w.nodes["n3"].leaderships()
		}
		before := leaderships()

		var refs []api.InstanceRef
		for id := range unrecordable {
			refs = append(refs, w.submit(startOf("scripted", string(id), nil)))
		}
		for id := range garbage {
			w.submit(startOf("scripted", string(id), nil))
		}
		other := startOf("scripted", "elsewhere", nil)
		other.Instance.Hub = "other"
		w.submit(other)
		time.Sleep(5 * time.Second) // of the bubble's time
		for _, ref := range refs {
			if in := w.status(w.nodes["n1"], ref); in.HistoryEvents != 0 || !strings.Contains(in.Parked, "decision is not supported") {
				t.Errorf("%s: %d events are recorded, and it waits for %.200q", ref.ID, in.HistoryEvents, in.Waiting)
			}
		}
		for id := range garbage {
			if in := w.status(w.nodes["n1"], refOf(string(id))); in.HistoryEvents != 0 || in.Parked != "" {
				t.Errorf("%s was decoded: %d events are recorded, and it waits for %.200q", id, in.HistoryEvents, in.Waiting)
			}
		}
		f.waitsAs(other.Instance, inState(history.CodeUnbound))
		if got := fmt.Sprint(foreign.Load(), leaderships()-before); got != "0 0" {
			t.Errorf("episodes of other task hubs, and new leaderships: %s", got)
		}
		w.checkRows()
	})
}
