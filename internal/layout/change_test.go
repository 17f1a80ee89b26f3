package layout

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-run/reprise/internal/peer"
)

// group is a Raft group in a test: its members, and which nodes are alive.
type group struct {
	names []peer.NodeID
	// form has a letter for each node: V votes, f follows, - is no member. Dead nodes have
	// v, d and .
	form string
}

const (
	aliveForms = "Vf-"
	deadForms  = "vd."
)

func (g group) voters() (all, alive int) {
	alive = strings.Count(g.form, "V")
	return alive + strings.Count(g.form, "v"), alive
}

// spare is how many more failures the group survives; -1 if it has no majority.
func (g group) spare() int {
	all, alive := g.voters()
	return max(alive-all/2-1, -1)
}

// seenBy returns the replicas as a leader sees them.
func (g group) seenBy(leader int) []Replica {
	var replicas []Replica
	for i, f := range g.form {
		alive := strings.ContainsRune(aliveForms, f)
		replicas = append(replicas, Replica{
			Node: g.names[i], Leader: i == leader, Alive: alive, CaughtUp: alive,
			Member: !strings.ContainsRune("-.", f), Voter: strings.ContainsRune("Vv", f),
		})
	}
	return replicas
}

// after returns the group after a step.
func (g group) after(step Step, i int) group {
	form := map[Step]string{Add: "f", Promote: "V", Demote: "f", Remove: "-"}[step]
	if strings.Contains(deadForms, g.form[i:i+1]) {
		form = string(deadForms[strings.Index(aliveForms, form)])
	}
	g.form = g.form[:i] + form + g.form[i+1:]
	return g
}

// settle takes all steps, and returns the group with its leader at the end.
func (g group) settle(t *testing.T, want Placement, leader int) (group, int) {
	t.Helper()
	least := 0
	if len(want.Replicas) >= replication {
		least = 1
	}
	story := g.form
	for range 20 {
		step, i := want.Next(g.seenBy(leader))
		if step == Nothing {
			return g, leader
		}
		story += fmt.Sprintf(" %s %s", step, g.names[i])
		if step == HandOver {
			if g.form[i] != 'V' {
				t.Fatalf("want %v: %s: it cannot lead", want, story)
			}
			leader = i
			continue
		}
		next := g.after(step, i)
		story += " " + next.form
		if next.spare() < min(g.spare(), least) {
			t.Fatalf("want %v: %s: survives fewer failures", want, story)
		}
		if all, alive := next.voters(); all > 4 || all == 4 && alive < 4 && step == Promote {
			t.Fatalf("want %v: %s: too many voters", want, story)
		}
		g = next
	}
	t.Fatalf("want %v: %s: it never ends", want, story)
	return g, leader
}

// TestNext starts from every group on five nodes that has a leader and up to four voters.
func TestNext(t *testing.T) {
	nodes := names("a b c d e")
	wants := []Placement{
		{names("a"), "a"}, {names("a b"), "a"}, {names("a b"), "b"}, {names("a b c"), "b"}, {names("c d e"), "c"},
	}
	var forms []string
	for _, letter := range aliveForms + deadForms {
		forms = append(forms, string(letter))
	}
	all := []string{""}
	for range nodes {
		var longer []string
		for _, head := range all {
			for _, f := range forms {
				longer = append(longer, head+f)
			}
		}
		all = longer
	}
	tested := 0
	for _, form := range all {
		start := group{nodes, form}
		voters, alive := start.voters()
		if voters > 4 || alive == 0 {
			continue
		}
		for _, want := range wants {
			for leader := range nodes {
				if form[leader] != 'V' {
					continue
				}
				tested++
				if start.spare() < 0 {
					if step, _ := want.Next(start.seenBy(leader)); step != Nothing {
						t.Fatalf("want %v: %s: %s without a majority", want, form, step)
					}
					continue
				}
				end, leader := start.settle(t, want, leader)
				checkEnd(t, start, end, want, leader)
			}
		}
	}
	t.Logf("%d groups", tested)
}

// checkEnd checks a group after its last step.
func checkEnd(t *testing.T, start, end group, want Placement, leader int) {
	t.Helper()
	missing := 0 // replicas that shall vote and are dead
	exact := ""
	for i, n := range end.names {
		dead := strings.Contains(deadForms, end.form[i:i+1])
		switch {
		case slices.Contains(want.Voters(), n):
			exact += "V"
			if dead {
				missing++
			}
		case slices.Contains(want.Replicas, n):
			if end.form[i] == 'f' || dead {
				exact += end.form[i : i+1]
			} else {
				exact += "f"
			}
		case dead:
			exact += "."
		default:
			exact += "-"
		}
	}
	if missing == 0 && end.form != exact {
		t.Errorf("want %v: from %s to %s, not %s", want, start.form, end.form, exact)
	}
	if all, _ := end.voters(); all > replication {
		t.Errorf("want %v: from %s to %s, with %d voters", want, start.form, end.form, all)
	}
	if end.form[leader] != 'V' {
		t.Errorf("want %v: from %s to %s, led by %s", want, start.form, end.form, end.names[leader])
	}
}
