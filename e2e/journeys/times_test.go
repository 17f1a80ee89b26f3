//go:build long

package journeys

import (
	"testing"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"

	"github.com/reprise-run/reprise/internal/testing/dose"
)

// The page shows the time of Tokyo. Read as UTC, it would be nine hours after the start.
func TestTimeCopiedIntoAFilter(t *testing.T) {
	dose.ProofOnly(t, "starts three nodes and a browser")
	s := openShop(t)
	begin(s, batch, "import", 1, "")
	b := browse(t, s.url("cluster"))
	_, err := chromedp.Call(b.ctx, emulation.SetTimezoneOverride, emulation.SetTimezoneOverrideParams{TimezoneID: "Asia/Tokyo"})
	must(t, err)
	b.open(s.url("instance?id=import"))
	b.sees("#zone", "Asia/Tokyo")
	created := eval[string](b, "document.querySelector('main time:not([data-relative])').textContent")

	b.open(s.url("instances?created-after=2100-01-01"))
	b.sees("#zone", "Asia/Tokyo")
	eval[string](b, "document.querySelector('[name=created-after]').value = %q", created)
	b.click("#filters button")
	b.sees("main table", "import")
}
