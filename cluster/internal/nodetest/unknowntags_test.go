//go:build long

package nodetest

import (
	"testing"
	"time"

	"github.com/reprise-run/reprise/api"
	dt "github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/cluster/internal/hosts/workers"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/layout"
)

func TestUnknownTagFailsItsCall(t *testing.T) {
	withWorker(t, func(t *testing.T, w *testCluster, p *puppet) {
		catches(t, w, p, taggedAction(1, "at-most-one=true"), `tag "reprise.at-most-one" is unknown`)
		child := &dt.CreateSubOrchestrationAction{Name: "child", Tags: map[string]string{"reprise.timeout": "1m"}}
		catches(t, w, p, childActionOf(1, child), `tag "reprise.timeout" is unknown`)
	})
}

// An upgrade must not fail the next step of an open run, which may be a refund.
func TestOpenRunIgnoresAnUnknownTag(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		w.configure = func(c *cluster.Config) { c.FormatLevel = layout.OldestLevel }
		w.start("n1", 1)
		w.ready()
		p := w.puppet("n1", workers.Hello{})
		ref := w.submit(startOf("script", "open", 0))
		p.decide(p.next(), taggedAction(1, "colour=red"))
		p.finish(p.next(), "1")
		p.decide(p.next())
		time.Sleep(time.Second) // until the turn is committed
		w.crash("n1")

		w.configure = nil
		n := w.start("n1", 1)
		w.ready()
		if level, err := n.UpgradeCluster(w.within(time.Minute)); err != nil || level != layout.FormatLevel {
			t.Fatalf("level %d, %v", level, err)
		}
		p = w.puppet("n1", workers.Hello{})
		p.must(n.Raise(w.within(time.Minute), api.RaiseRequest{Instance: ref, Name: "go", Identity: api.RequestIdentity{ID: "go", Sent: time.Now()}}))
		p.decide(p.next(), taggedAction(2, "colour=red"))
		it := p.next()
		if it.GetActivityRequest() == nil {
			t.Fatalf("the activity does not run: %v", lastNew(it))
		}
		p.finish(it, "2")
		p.decide(p.next(), endAction(history.Completed, "2"))
		w.endsAs(ref, history.Completed, "2")
		catches(t, w, p, taggedAction(1, "colour=red"), "is unknown")
	})
}
