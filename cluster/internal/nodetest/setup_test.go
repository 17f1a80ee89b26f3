//go:build long

package nodetest

import (
	"context"
	"fmt"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cluster/httpapi"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/goworker"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/schedule"
)

// The input of a document is its customer.
var (
	documents    = reprise.NewQueue("documents", reprise.PerKey(3))
	bareDocument = reprise.NewOrchestrator[string, reprise.None]("document")
	document     = bareDocument.InQueue(documents, func(customer string) reprise.Place { return reprise.Place{Key: customer} })
	scanDocument = reprise.NewActivity[history.InstanceID, reprise.None]("scan")
	// fileDocuments starts documents with the given IDs, without their declaration.
	fileDocuments = reprise.NewOrchestrator[[]history.InstanceID, reprise.None]("file-documents")
)

// office is three nodes without code or payload key. A document runs until the test lets it end.
type office struct {
	*theatre
	options []reprise.RegistryOption

	mu    sync.Mutex // guards begun
	begun []history.InstanceID
}

var documentDone = reprise.NewEvent[reprise.None]("done")

func inOffice(t *testing.T, begin func(*testCluster), test func(*office)) {
	bubble(t, func(t *testing.T, w *testCluster) {
		w.bindsNothing = true
		begin(w)
		w.network.SetUsual(peer.Fault{MinDelay: time.Millisecond, MaxDelay: 20 * time.Millisecond})
		o := &office{theatre: &theatre{testCluster: w, ports: map[string]theatrePort{}}}
		for name := range w.nodes {
			o.open(name)
		}
		test(o)
	})
}

func (o *office) hire(name string, d reprise.Orchestrator[string, reprise.None]) *testGoWorker {
	r := reprise.NewRegistry(o.options...)
	reprise.Bind(r, scanDocument, func(_ context.Context, id history.InstanceID) (reprise.None, error) {
		o.mu.Lock()
		defer o.mu.Unlock()
		if !slices.Contains(o.begun, id) {
			o.begun = append(o.begun, id)
		}
		return reprise.None{}, nil
	})
	reprise.Bind(r, d, func(x *reprise.Orchestration, _ string) (reprise.None, error) {
		if _, err := scanDocument.Call(x, x.InstanceID()); err != nil {
			return reprise.None{}, err
		}
		return documentDone.Await(x)
	})
	reprise.Bind(r, fileDocuments, func(x *reprise.Orchestration, ids []history.InstanceID) (none reprise.None, err error) {
		for i := 0; i < len(ids) && err == nil; i++ {
			_, err = bareDocument.StartDetached(x, "acme", reprise.ChildID(ids[i]))
		}
		return none, err
	})
	return o.goWorker(name, "a", r, func(c *goworker.Config) { c.Program = name })
}

// post starts documents over HTTP, on the nodes a and b in turn.
func (o *office) post(customer string, ids ...string) {
	o.t.Helper()
	for i, id := range ids {
		r := httptest.NewRequestWithContext(o.within(time.Minute), "POST", "http://localhost"+httpapi.Path+"/orchestrators/document/"+id, strings.NewReader(`"`+customer+`"`))
		r.RemoteAddr = "127.0.0.1:1"
		got := httptest.NewRecorder()
		if httpapi.New(o.nodes[string("ab"[i%2])].Node, nil).ServeHTTP(got, r); got.Code != 202 {
			o.t.Fatalf("start %s: %d %s", id, got.Code, got.Body)
		}
	}
}

// begins checks which documents have begun since the last call.
func (o *office) begins(ids ...history.InstanceID) {
	o.t.Helper()
	o.until(fmt.Sprint(ids, " have begun"), func() bool {
		o.mu.Lock()
		defer o.mu.Unlock()
		return len(o.begun) >= len(ids)
	})
	pass(3 * time.Second) // what can happen has happened then
	o.mu.Lock()
	defer o.mu.Unlock()
	if slices.Sort(o.begun); !slices.Equal(o.begun, slices.Sorted(slices.Values(ids))) {
		o.t.Fatalf("%v have begun, want %v", o.begun, ids)
	}
	o.begun = nil
}

// drain ends the documents that run, one by one. Each must pass its place to the next in the order.
func (o *office) drain(order ...history.InstanceID) {
	o.t.Helper()
	for i, id := range order {
		o.must(client.Raise(o.within(time.Minute), o.via("ab"), id, documentDone, reprise.None{}))
		o.begins(order[min(i+3, len(order)):min(i+4, len(order))]...)
	}
	if d, err := o.via("ab").Queues().Get(o.within(time.Minute), history.QueueQuery{Queue: documents.Name()}); err != nil || d.Holding+d.Waiting+d.Keys != 0 {
		o.t.Errorf("the queue is left as %+v: %v", d, err)
	}
}

func (o *office) explains(id history.InstanceID, parts ...string) {
	o.t.Helper()
	why, err := o.via("ab").Why(o.within(time.Minute), id)
	o.must(err)
	for _, part := range parts {
		if text := fmt.Sprint(why, why.Advice); !strings.Contains(text, part) || strings.Contains(text, `\xff`) {
			o.t.Errorf("why %s lacks %q, or has the unknown key:\n%s", id, part, text)
		}
	}
}

// HTTP refuses a name that no worker has ever bound, so there has been a release without the declaration.
func TestStartsBeforeTheDeclarationKeepTheirOrder(t *testing.T) {
	inOffice(t, (*testCluster).three, func(o *office) {
		o.hire("old", bareDocument).stop()
		o.post("acme", "f", "e", "d", "c", "b", "a")
		o.kill("c")
		o.hire("w", document)
		o.begins("f", "e", "d")
		o.drain("f", "e", "d", "c", "b", "a")
	})
}

func TestFirstTypedStartDoesNotOvertake(t *testing.T) {
	inOffice(t, (*testCluster).three, func(o *office) {
		o.hire("old", bareDocument).stop()
		o.post("acme", "f", "e", "d", "c")
		_, err := client.Run(o.within(time.Minute), o.via("ab"), document, "acme", client.WithID("typed"))
		o.must(err)
		o.post("acme", "b")
		pass(time.Second)
		o.explains("typed", "f was started earlier", "suspend f")
		o.explains("f", "document")
		d, err := o.via("ab").Queues().Get(o.within(time.Minute), history.QueueQuery{Queue: documents.Name()})
		if err != nil || d.Waiting != 6 || len(d.KeyStates) != 1 || d.KeyStates[0].Key != "acme" {
			t.Errorf("the queue is %+v: %v", d, err)
		}
		o.hire("w", document)
		o.begins("f", "e", "d")
		o.drain("f", "e", "d", "c", "typed", "b")
	})
}

// No worker has ever existed. One partition has several pages of these starts.
func TestManyStartsBeforeTheFirstWorker(t *testing.T) {
	inOffice(t, (*testCluster).three, func(o *office) {
		o.network.SetUsual(peer.Fault{MinDelay: time.Millisecond, MaxDelay: time.Millisecond})
		var ids []string
		for n := 999; len(ids) < 150; n-- {
			if id := fmt.Sprint("d", n); history.SlotOf(history.DefaultTaskHub, history.InstanceID(id)) < history.Slots/8 || n < 0 {
				ids = append(ids, id)
			}
		}
		c := o.via("ab")
		for _, id := range ids {
			_, err := client.Run(o.within(time.Minute), c, bareDocument, "acme", client.WithID(history.InstanceID(id)))
			o.must(err)
		}
		o.hire("w", document)
		o.begins(history.InstanceID(ids[0]), history.InstanceID(ids[1]), history.InstanceID(ids[2]))
		d, err := o.via("ab").Queues().Get(o.within(time.Minute), history.QueueQuery{Queue: documents.Name(), Key: new("acme"), Max: 200})
		if err != nil || !slices.EqualFunc(d.Waiters, ids[3:], func(run history.QueuedRun, id string) bool { return string(run.Instance) == id }) {
			t.Errorf("the line is %+v: %v", d.Waiters, err)
		}
	})
}

func TestStartsOfAllKindsKeepTheirOrder(t *testing.T) {
	inOffice(t, (*testCluster).three, func(o *office) {
		codec, _ := keyFiles(t)
		o.options = []reprise.RegistryOption{reprise.WithCodec(codec)}
		c, ctx := o.via("ab", client.WithCodec(codec)), o.within(time.Hour)
		worker := o.hire("w1", document)
		_, err := client.Run(ctx, c, document, "acme", client.WithID("z"))
		o.must(err)
		_, err = client.Execute(ctx, c, fileDocuments, []history.InstanceID{"y", "x", "w", "v"})
		o.must(err)
		o.begins("z", "y", "x")
		worker.stop()
		_, err = client.Run(ctx, c, bareDocument, "acme", client.WithID("delayed"), client.WithStartAt(time.Now().Add(time.Minute)))
		o.must(err)
		for i, id := range []history.InstanceID{"u", "t", "s"} {
			_, err = client.Run(ctx, c, []reprise.Orchestrator[string, reprise.None]{bareDocument, document}[i%2], "acme", client.WithID(id))
			o.must(err)
		}
		target, err := client.ScheduledStart(c, bareDocument, "acme")
		o.must(err)
		_, err = o.schedule(o.nodes["a"], schedule.Command{Action: schedule.Create, Spec: &schedule.Spec{Name: "s", Cron: "@yearly", Target: target}}, "s")
		o.must(err)
		_, err = o.schedule(o.nodes["a"], schedule.Command{Action: schedule.Trigger}, "s")
		o.must(err)
		pass(time.Minute)
		o.kill("c")
		_, err = client.Run(ctx, c, document, "acme", client.WithID("r"))
		o.must(err)
		var scheduled history.InstanceID
		for in, err := range c.List(ctx, history.Filter{Name: "document"}) {
			if o.must(err); strings.HasPrefix(string(in.ID), "s-") {
				scheduled = in.ID
			}
		}
		o.hire("w2", document)
		pass(time.Minute)
		o.drain("z", "y", "x", "w", "v", "u", "t", "s", scheduled, "delayed", "r")
	})
}

func TestUnknownVersionHoldsNobodyBack(t *testing.T) {
	inOffice(t, (*testCluster).three, func(o *office) {
		o.hire("w", document.Version("2"))
		for id, version := range []string{"2", "22", "2"} {
			_, err := client.Run(o.within(time.Minute), o.via("ab"), bareDocument.Version(version), "acme", client.WithID(history.InstanceID(fmt.Sprint(id))))
			o.must(err)
			pass(time.Second)
		}
		o.begins("0", "2")
	})
}

func TestRemovedDeclarationEndsTheLimit(t *testing.T) {
	inOffice(t, (*testCluster).three, func(o *office) {
		worker := o.hire("w1", document)
		o.post("acme", "a", "b", "c")
		o.begins("a", "b", "c")
		worker.stop()
		o.post("acme", "d", "e")
		o.hire("w2", bareDocument)
		o.begins("d", "e")
		if in, err := o.via("ab").Status(o.within(time.Minute), "d"); err != nil || in.Queue != "" {
			t.Errorf("d is in queue %q: %v", in.Queue, err)
		}
		o.drain("a", "b", "c")
	})
}

func TestStartWithoutItsQueueWaitsForTheUpgrade(t *testing.T) {
	inOffice(t, (*testCluster).threeOlder, func(o *office) {
		for _, name := range []string{"a", "b", "c"} {
			o.upgrade(name, newer)
			o.open(name)
		}
		o.hire("w", document)
		o.post("acme", "d", "c", "b", "a")
		_, err := client.Run(o.within(time.Minute), o.via("ab"), document, "acme", client.WithID("typed"))
		o.must(err)
		o.begins("typed")
		o.explains("d", "upgrade all nodes")
		_, err = o.nodes["a"].UpgradeCluster(o.within(time.Minute))
		o.must(err)
		o.begins("d", "c")
		o.drain("typed", "d", "c", "b", "a")
	})
}
