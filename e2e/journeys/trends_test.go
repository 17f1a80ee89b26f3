//go:build long

package journeys

import (
	"slices"
	"strings"
	"testing"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/internal/testing/dose"
)

// A person starts an orchestration, finds it in the list, and sees it in the charts of another node.
func TestStartAndTrends(t *testing.T) {
	dose.ProofOnly(t, "starts three nodes and a browser")
	s := openShop(t)
	now := browse(t, s.Nodes[1].ConsoleURL())
	now.sees("#chart-started", "≥ 0")
	now.sees("#gaps", "not counted")
	defer now.stays()()

	b := now.another(s.url("instances"))
	b.click("#start")
	b.sees("h1", "Start")
	b.press(fulfil.Name() + "\torder-1\t" + `{"a": 1,}`)
	b.click("#confirm")
	b.sees("[role=alert]", "line 1, column 9")
	b.admire("start")
	eval[string](b, `document.querySelector('textarea').value = '"lamp"'`)
	b.click("#confirm")
	b.sees("h1", "order-1")
	b.sees("#status", "Completed")
	begin(s, listen, "parcel", 1, "approved")

	b.open(s.url("instances"))
	b.sees("#row-parcel .took", "so far")
	b.sees("#row-order-1 .took", "s")
	if arrows := b.count("a.fold"); arrows != 1 {
		t.Errorf("%d arrows, want 1", arrows)
	}
	b.click("#row-order-1 a.fold")
	b.sees("tr.child", "order-1-parcel")
	b.admire("durations")

	// A new leader forgets its counts, and a busy machine can cause an election. So orders keep coming.
	eventually(t, "the charts have bars", func() (bool, any) {
		_, err := client.Execute(t.Context(), s.client, fulfil, "lamp")
		must(t, err)
		heights := eval[[]int](now, "[...document.querySelectorAll('.chart .bars')].map(bars => bars.getBBox().height)")
		return slices.Equal(heights, []int{60, 60, 0, 60, 60}), heights // none has failed
	})
	if label := eval[string](now, "document.querySelector('#chart-started svg').ariaLabel"); !strings.Contains(label, "Started") {
		t.Errorf("a screen reader says %q", label)
	}
	now.click("#figures summary")
	now.sees("#figures", "≥", "unknown")
	now.admire("trends")
}
