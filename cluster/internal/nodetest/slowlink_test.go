//go:build long

package nodetest

import (
	"bytes"
	"context"
	"fmt"
	"testing"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/internal/testing/dose"
)

// TestLargePayloadsOnSlowLinks: an activity on another node gets a large input, and its result comes
// back, over links that need longer for them than a node usually waits for an answer.
func TestLargePayloadsOnSlowLinks(t *testing.T) {
	dose.FullOnly(t, "it moves a lot of data")
	parcel := reprise.NewOrchestrator[int, int]("parcel")
	weigh := reprise.NewActivity[[]byte, []byte]("weigh")
	bubble(t, func(t *testing.T, w *testCluster) {
		w.bind = func(r *reprise.Registry, node string) {
			reprise.Bind(r, parcel, func(o *reprise.Orchestration, size int) (int, error) {
				back, err := weigh.Call(o, bytes.Repeat([]byte{7}, size))
				return len(back), err
			})
			if node == "c" {
				reprise.Bind(r, weigh, func(_ context.Context, b []byte) ([]byte, error) { return b, nil })
			}
		}
		for _, n := range []string{"a", "b", "c"} {
			w.start(n, 3)
		}
		w.ready()
		w.eventually(w.nodes["b"], "leaders are spread", spreadAsPreferred)
		w.network.SetUsual(peer.Fault{BytesPerSecond: 550e3})
		const size = 3 << 20 // in JSON, it is a third longer
		got := w.run(w.nodes["a"], w.nodes["b"], startOf("parcel", w.idLedBy("a", "parcel"), size))
		if string(got.Output) != fmt.Sprint(size) {
			t.Errorf("%s bytes came back", got.Output)
		}
	})
}
