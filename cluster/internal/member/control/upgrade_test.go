package control

import (
	"errors"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/reprise-run/reprise/cluster/internal/member/gossip"
	"github.com/reprise-run/reprise/cluster/internal/member/local"
	"github.com/reprise-run/reprise/internal/layout"
)

const (
	older = layout.OldestLevel
	newer = layout.FormatLevel
)

// TestLayoutForThePreviousRelease: an ErrOtherCluster ends a node that does not know the level.
func TestLayoutForThePreviousRelease(t *testing.T) {
	l := layout.New("x", []layout.Node{{Name: "a"}}, 1)
	data, err := local.OpenDataDir(vfs.NewMem(), "/data", "a", false)
	if err != nil {
		t.Fatal(err)
	}
	j := &Joiner{layouts: local.NewLayouts(data, older)}
	j.layouts.OnChange = func() {}
	j.layouts.Learn(l)
	request := layoutRequest{older}
	if _, err := j.handleLayout(t.Context(), "b", request); !errors.Is(err, layout.ErrOtherCluster) {
		t.Errorf("at level %d: %v", l.FormatLevel, err)
	}
	l.FormatLevel = older
	if _, err := j.handleLayout(t.Context(), "b", request); err != nil {
		t.Errorf("at level %d: %v", l.FormatLevel, err)
	}
}

// TestNewClusterHasNewestLevel, also if its first node has heard of the others only just before.
func TestNewClusterHasNewestLevel(t *testing.T) {
	ms, see := testMembersOf("a")
	b := Bootstrap{known: newer, members: ms}
	nodes := []layout.Node{{Name: "a"}, {Name: "b"}}
	a := gossip.Member{Name: "a", FormatLevel: newer}
	see(a)
	if level := b.formatLevel(nodes); level != 0 {
		t.Errorf("without b: level %d", level)
	}
	for _, want := range []int{older, newer} {
		see(a, gossip.Member{Name: "b", FormatLevel: want})
		if level := b.formatLevel(nodes); level != want {
			t.Errorf("level %d, not %d", level, want)
		}
	}
}
