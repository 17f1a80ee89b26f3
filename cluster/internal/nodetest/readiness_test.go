//go:build long

package nodetest

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise/internal/peer"
)

func readyz(w *testCluster, name string) (ready bool, text string) {
	answer := httptest.NewRecorder()
	w.nodes[name].HTTPHandler().ServeHTTP(answer, httptest.NewRequest(http.MethodGet, "/readyz", nil))
	return answer.Code == http.StatusOK, answer.Body.String()
}

func TestReadyWithFurtherReplicas(t *testing.T) {
	for _, how := range []string{"removed", "away"} {
		t.Run(how, func(t *testing.T) {
			bubble(t, func(t *testing.T, w *testCluster) {
				rest := []string{"a", "b", "c", "d"}
				for _, name := range append(rest, "e") {
					w.start(name, 5)
				}
				w.ready()
				time.Sleep(15 * time.Second) // the nodes serve, and nobody probes them
				w.crash("e")
				time.Sleep(10 * time.Second) // for the elections
				w.network.SetUsual(peer.Fault{MinDelay: 10 * time.Millisecond, MaxDelay: 20 * time.Millisecond})
				if how == "away" {
					time.Sleep(4*time.Minute + 45*time.Second) // until just before the cluster plans without e
				} else if err := w.nodes["a"].RemoveNode(t.Context(), "e", false); err != nil {
					t.Fatal(err)
				}
				copied := false
				for range 1500 {
					for _, name := range rest {
						ready, text := readyz(w, name)
						if !ready {
							t.Fatalf("%s: %s", name, text)
						}
						copied = copied || strings.Contains(text, "further replicas")
					}
					time.Sleep(20 * time.Millisecond) // the pace of the probes
				}
				if !copied {
					t.Error("no node has said that it gets further replicas")
				}

				w.crash("d")
				delete(w.disks, "d")
				w.start("d", 0)
				w.serving("d")
				if _, text := readyz(w, "d"); text != "ok\n" {
					t.Errorf("a restarted node is ready before it has all replicas: %s", text)
				}
				w.network.Isolate([]peer.NodeID{"d"}, []peer.NodeID{"a", "b", "c"})
				w.until("a node that is cut off is not ready", func() bool { return w.nodes["d"].Serving(t.Context()) != nil })
				w.network.Heal()
			})
		})
	}
}
