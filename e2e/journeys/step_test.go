//go:build long

package journeys

import (
	"testing"

	"github.com/chromedp/chromedp/kb"

	"github.com/reprise-run/reprise/internal/testing/dose"
)

// A person without a mouse looks at steps. The choice stays while the instance moves on.
func TestSteps(t *testing.T) {
	dose.ProofOnly(t, "starts three nodes and a browser")
	s := openShop(t)
	begin(s, place, "order-7", "lamp", "approved")
	b := browse(t, s.url("instance?id=order-7&view=stack"))
	b.sees("#stack", "The orchestrator waits in reprise.Event.Await", "shop_test.go:")
	b.admire("stack")
	b.click("#do-query")
	b.sees("#consequences", "handles no query")
	b.admire("query")

	must(t, s.client.RaiseEvent(t.Context(), "order-7", "aproved", nil))
	b.open(s.url("instance?id=order-7"))
	b.sees("#timeline", "event aproved untaken")
	defer b.stays()()
	b.enterOn("j", reserve.Name())
	b.sees("#step", reserve.Name(), `"lamp"`, "Attempt 1")
	b.enterOn("j", "event approved")
	b.sees("#step", "event approved", "Open")
	s.approve("order-7")
	b.sees("#status", "Completed")
	b.sees("#step", "event approved", "Done")
	b.enterOn("k", reserve.Name())
	b.sees("#step", reserve.Name())
	b.admire("step")
	if b.press("d"); eval[string](b, "document.activeElement.id") != "step" {
		t.Error("the key does not lead to the pane")
	}
	b.press(kb.Escape)
	eventually(t, "the pane is closed", func() (bool, any) { return b.count("#step") == 0, nil })
	b.sees(":focus", reserve.Name())
}
