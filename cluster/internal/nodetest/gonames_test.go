//go:build long

package nodetest

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/peer"
)

func TestANodeWorksWhileTheNamesOfGoWorkersAreLate(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		const method = "go-workers/names"
		f := newShopFleet(w)
		w.crash("n3") // it never sees the Go worker
		first := f.add("first", false)
		f.allEndIn("first", f.order(1, "early-", "")...)
		first.stop()
		names, err := w.nodes["n1"].RPC.Call(t.Context(), "n2", method, nil)
		if err != nil {
			t.Fatal(err)
		}
		var asked atomic.Int32
		for _, name := range []string{"n1", "n2"} {
			w.nodes[name].RPC.Handle(method, func(ctx context.Context, _ peer.NodeID, _ []byte) ([]byte, error) {
				asked.Add(1)
				select {
				case <-ctx.Done():
					return nil, ctx.Err()
				case <-time.After(20 * time.Second): // a slow link, in the bubble's time
					return names, nil
				}
			})
		}
		w.start("n3", 3)
		w.ready()
		time.Sleep(10 * time.Second) // longer than a node waits for what another binds
		n3, work := w.nodes["n3"], history.WorkOf(history.DefaultTaskHub, "shop.order", "")
		if !n3.Members.AllInformed() || n3.MayBind(work) {
			t.Errorf("the node knows what its peers bind: %t; the late name: %t", n3.Members.AllInformed(), n3.MayBind(work))
		}
		time.Sleep(time.Minute) // until the names have arrived
		if !n3.MayBind(work) {
			t.Errorf("the name is unknown after %d calls", asked.Load())
		}
	})
}
