//go:build long

package nodetest

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	dt "github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/cluster/internal/hosts/workers"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/peer"
)

// heldAttempt is an attempt that a worker on n2 has had for two seconds. A worker on n3 is idle.
type heldAttempt struct {
	*testCluster
	ref           api.InstanceRef
	holder, other *puppet
	item          *dt.WorkItem
}

type attemptCase struct {
	leader  string
	options []reprise.ActivityOption
}

func (c attemptCase) run(t *testing.T, name string, f func(*heldAttempt)) {
	t.Run(name, func(t *testing.T) {
		bubble(t, func(t *testing.T, w *testCluster) {
			charge := reprise.NewActivity[int, int]("charge-card", c.options...)
			w.bind = func(r *reprise.Registry, _ string) {
				reprise.Bind(r, reprise.NewOrchestrator[int, int]("pays"), func(o *reprise.Orchestration, in int) (int, error) { return charge.Call(o, in) })
			}
			for _, name := range []string{"n1", "n2", "n3"} {
				w.start(name, 3)
			}
			w.ready()
			w.eventually(w.nodes["n1"], "all nodes lead", spreadAsPreferred)
			h := &heldAttempt{testCluster: w, holder: w.puppet("n2", workers.Hello{})}
			h.ref = w.submit(startOf("pays", w.idLedBy(c.leader, "order"), 0))
			h.item = h.holder.next()
			h.other = w.puppet("n3", workers.Hello{})
			pass(2 * time.Second)
			f(h)
		})
	})
}

// loseNode kills the node of the holder, which then answers through n3.
func (h *heldAttempt) loseNode() {
	h.crash("n2")
	h.holder.node = h.nodes["n3"]
}

func (h *heldAttempt) endsByHolder() {
	h.t.Helper()
	h.holder.finish(h.item, "1")
	h.endsAs(h.ref, history.Completed, "1")
	h.other.getsNothing()
	h.holder.finish(h.item, "1") // a repetition is no error
}

// endsByOther ignores a late answer of the holder.
func (h *heldAttempt) endsByOther() {
	h.t.Helper()
	again := h.other.next()
	pass(2 * testDeathDelay)
	h.holder.finish(h.item, "1")
	h.other.finish(again, "2")
	h.endsAs(h.ref, history.Completed, "2")
}

func (h *heldAttempt) token() history.AttemptToken {
	token, err := history.ParseAttemptToken(h.item.GetActivityRequest().GetTags()["reprise.token"])
	h.holder.must(err)
	return token
}

func TestASlowAttemptOutlivesItsNode(t *testing.T) {
	wait := func(h *heldAttempt) {
		for range 3 {
			h.other.getsNothing()
		}
	}
	for name, story := range map[string]func(*heldAttempt){
		"an answer at once": func(h *heldAttempt) {
			h.loseNode()
			h.endsByHolder()
		},
		"a late answer": func(h *heldAttempt) {
			h.loseNode()
			wait(h)
			if a, err := h.nodes["n3"].Why(h.within(time.Minute), h.ref); err != nil || !strings.Contains(fmt.Sprint(a.Sentences), "node n2 of its worker is gone") {
				h.t.Errorf("why: %v, %v", a.Sentences, err)
			} else if !strings.HasPrefix(a.Advice[0].Text, "Wait: the worker can send its result through another node") {
				h.t.Errorf("why advises %v", a.Advice)
			}
			h.endsByHolder()
		},
		"no answer": func(h *heldAttempt) {
			h.loseNode()
			wait(h)
			h.other.getsNothing()
			h.endsByOther()
		},
		"it is given back": func(h *heldAttempt) {
			h.loseNode()
			h.other.getsNothing()
			h.holder.must(h.holder.say(history.ActivityWork, h.item.CompletionToken, nil))
			h.endsByOther()
		},
		"an answer from another task hub": func(h *heldAttempt) {
			h.loseNode()
			h.other.getsNothing()
			stranger := *h.holder
			stranger.from.Hub = "other"
			stranger.finish(h.item, "3")
			h.other.getsNothing()
			h.endsByHolder()
		},
		"the node restarts": func(h *heldAttempt) {
			h.loseNode()
			h.holder.node = h.start("n2", 3)
			wait(h)
			h.endsByHolder()
		},
		"the node stops, and waits in vain": func(h *heldAttempt) {
			h.stopNodes(h.t.Context(), 0, "n2")
			h.holder.node = h.nodes["n3"]
			wait(h)
			h.endsByHolder()
		},
		"the node is about to stop": func(h *heldAttempt) {
			h.nodes["n2"].PrepareStop(h.t.Context())
			h.network.Isolate([]peer.NodeID{"n2"}, []peer.NodeID{"n1"})
			h.holder.node = h.nodes["n3"]
			h.holder.finish(h.item, "1")
			h.crash("n2")
			h.endsAs(h.ref, history.Completed, "1")
		},
		"the node is cut off": func(h *heldAttempt) {
			heal := h.cutOff("n2")
			h.other.getsNothing()
			h.holder.finish(h.item, "1")
			h.other.getsNothing()
			heal()
			h.endsAs(h.ref, history.Completed, "1")
			h.other.getsNothing()
		},
		"the node comes back": func(h *heldAttempt) {
			heal := h.cutOff("n2")
			h.other.getsNothing()
			heal()
			wait(h)
			wait(h)
			h.endsByHolder()
		},
		"heartbeats": func(h *heldAttempt) {
			h.loseNode()
			h.holder.node = h.start("n2", 3)
			for range 20 {
				h.other.getsNothing()
				h.holder.must(h.holder.node.HeartbeatActivity(h.within(time.Minute), api.HeartbeatRequest{Token: h.token()}))
			}
			h.endsByHolder()
		},
		"the heartbeats end": func(h *heldAttempt) {
			h.loseNode()
			wait(h)
			h.holder.must(h.holder.node.HeartbeatActivity(h.within(time.Minute), api.HeartbeatRequest{Token: h.token()}))
			wait(h)
			h.other.getsNothing()
			h.endsByOther()
		},
	} {
		for _, leader := range []string{"n1", "n2"} {
			attemptCase{leader, []reprise.ActivityOption{reprise.Timeout(time.Hour)}}.run(t, name+", led by "+leader, story)
		}
	}
}

func TestOptionsOfAnAttemptWhoseNodeIsGone(t *testing.T) {
	type options = []reprise.ActivityOption
	attemptCase{"n2", options{reprise.AtMostOnce()}}.run(t, "at most once", func(h *heldAttempt) {
		h.loseNode()
		h.other.getsNothing()
		h.endsByHolder()
	})
	attemptCase{"n1", options{reprise.Timeout(15 * time.Second)}}.run(t, "its timeout ends the wait, and fails nothing", func(h *heldAttempt) {
		h.loseNode()
		h.other.getsNothing()
		h.endsByOther()
	})
	attemptCase{"n1", options{reprise.HeartbeatTimeout(10 * time.Second)}}.run(t, "so does its heartbeat timeout", func(h *heldAttempt) {
		h.holder.must(h.holder.node.HeartbeatActivity(h.within(time.Minute), api.HeartbeatRequest{Token: h.token()}))
		pass(time.Second)
		h.loseNode()
		h.other.getsNothing()
		h.endsByOther()
	})
}
