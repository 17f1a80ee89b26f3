package gossip

import (
	"log/slog"
	"slices"
	"testing"

	"github.com/reprise-run/reprise/internal/layout"
)

// TestMissing: this node looks for missing nodes at their addresses and at the seeds, and for
// nobody when all are there. A seed that is a host name is the address of no member.
func TestMissing(t *testing.T) {
	g := newGossip(Config{Name: "a", Logger: slog.New(slog.DiscardHandler)})
	defer g.cancel()
	g.self, g.seeds = Member{Name: "a", GossipAddr: "10.0.0.1:3"}, []string{"b.internal:3", "10.0.0.1:3"}
	check := func(complete bool, missing ...string) {
		t.Helper()
		if got := g.missing(); g.complete() != complete || !slices.Equal(got, missing) {
			t.Errorf("complete: %v, want %v; missing %v, want %v", g.complete(), complete, got, missing)
		}
	}
	check(false, "b.internal:3")
	g.Expect([]layout.Node{{Name: "a", GossipAddr: "10.0.0.7:3"}, {Name: "b", GossipAddr: "10.0.0.2:3"}, {Name: "c", GossipAddr: "10.0.0.3:3"}})
	check(false, "b.internal:3", "10.0.0.2:3", "10.0.0.3:3")
	g.alive["b"] = Member{Name: "b", GossipAddr: "10.0.0.2:3"}
	check(false, "b.internal:3", "10.0.0.3:3")
	g.alive["c"] = Member{Name: "c", GossipAddr: "10.0.0.9:3"} // it has a new address
	check(true, "b.internal:3")
}

func TestSilentAddressesOfAName(t *testing.T) {
	const a4, b4, a6, b6 = "10.0.0.1:3", "10.0.0.2:3", "[fd00::1]:3", "[fd00::2]:3"
	for _, c := range []struct{ answered, failed, want []string }{
		{[]string{a4}, []string{b4}, []string{b4}},
		{[]string{a4, b4}, []string{a6, b6}, nil}, // the nodes listen on one family
		{[]string{a4, a6}, []string{b4, b6}, []string{b4, b6}},
	} {
		if got := silentAmong(c.answered, c.failed); !slices.Equal(got, c.want) {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}
