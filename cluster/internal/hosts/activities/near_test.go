package activities

import (
	"maps"
	"testing"
	"time"

	"github.com/reprise-run/reprise/cluster/internal/hosts/nearby"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/peer"
)

func TestAttemptsPreferNearGoWorkers(t *testing.T) {
	nearness := map[peer.NodeID]nearby.Nearness{"here": nearby.SameNode, "zone": nearby.SameZone, "far": nearby.Far}
	// spread returns where so many attempts go. If they stay, each adds to the load.
	spread := func(task contract.ActivityTask, takes time.Duration, attempts int, stay bool) map[peer.NodeID]int {
		d := newDispatcher(Config{Self: "here"})
		var all []history.Worker
		for node := range nearness {
			d.targets[node] = newTarget(node)
			d.targets[node].capacity = 1
			all = append(all, history.Worker{
				Node: string(node), Go: new(history.GoWorker), Limits: [history.WorkKinds]int{history.ActivityWork: 128},
				Names: &[history.WorkKinds][]string{history.ActivityWork: {"a"}},
			})
		}
		d.inGo.Store(newGoIndex(d.cfg.Self, all, func(node peer.NodeID) nearby.Nearness { return nearness[node] }))
		task.Name = "a"
		d.durations.note(task.Name, takes)
		m, got := d.demandOf(userOf(&task), nil), make(map[peer.NodeID]int)
		for range attempts {
			to := d.place(&task, &m)
			if got[to.name]++; stay {
				to.goOurs[goWorkOf(m.User, nil)]++
			}
		}
		return got
	}
	first := contract.ActivityTask{Number: 1}
	for name, c := range map[string]struct{ got, want map[peer.NodeID]int }{
		"one at a time": {spread(first, time.Second, 100, false), map[peer.NodeID]int{"here": 100}},
		"long ones":     {spread(first, time.Second, 4, true), map[peer.NodeID]int{"here": 2, "zone": 2}},
		"short ones":    {spread(first, time.Millisecond, 20, true), map[peer.NodeID]int{"here": 16, "zone": 4}},
	} {
		if !maps.Equal(c.got, c.want) {
			t.Errorf("%s: got %v, want %v", name, c.got, c.want)
		}
	}
	for name, got := range map[string]map[peer.NodeID]int{
		"a fan-out":     spread(first, time.Millisecond, 300, true),
		"retries":       spread(contract.ActivityTask{Number: 2}, time.Millisecond, 300, false),
		"unread inputs": spread(contract.ActivityTask{Number: 1, Unread: true}, time.Millisecond, 300, false),
	} {
		if got["far"] < 40 { // seven standard deviations below its share
			t.Errorf("%s: got %v, want a third on each", name, got)
		}
	}
}

// The worker that can read the input may have room only at another node. One that cannot always has room here.
func TestUnreadInputMayTakeADetour(t *testing.T) {
	d := newDispatcher(Config{Self: "here"})
	for _, node := range []peer.NodeID{"here", "far"} {
		d.targets[node] = newTarget(node)
		d.targets[node].capacity = 1
	}
	var all []history.Worker
	for _, process := range []string{"old key", "new key"} {
		all = append(all, history.Worker{
			Node: "here", Limits: [history.WorkKinds]int{history.ActivityWork: 16}, Names: &[history.WorkKinds][]string{history.ActivityWork: {"a"}},
			Go: &history.GoWorker{Process: process, Sides: []history.SideConnection{{Node: "far", Slots: 8}}},
		})
	}
	d.inGo.Store(newGoIndex(d.cfg.Self, all, nil))
	for _, unread := range []bool{false, true} {
		task := contract.ActivityTask{Name: "a", Number: 2, Unread: unread}
		m, detours := d.demandOf(userOf(&task), nil), 0
		d.targets["here"].goOurs[goWorkOf(m.User, nil)] = 8
		for range 100 {
			if d.place(&task, &m).name == "far" {
				detours++
			}
		}
		if detours > 0 != unread {
			t.Errorf("%d of 100 attempts take a detour; their input was unread: %v", detours, unread)
		}
	}
}
