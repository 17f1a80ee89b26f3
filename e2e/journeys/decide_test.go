//go:build long

package journeys

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/chromedp/cdproto/input"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/internal/testing/dose"
)

type basket struct {
	Item  string `json:"item"`
	Cents int    `json:"cents"`
}

var (
	checkout = reprise.NewOrchestrator[basket, none]("order.checkout")
	debit    = reprise.NewActivity[basket, none]("account.debit", reprise.Retry(3, time.Hour))
)

// bindCheckout binds a run that charges for postage only if it has got a label. The debit of an empty basket panics.
func bindCheckout(r *reprise.Registry) {
	reprise.Bind(r, debit, func(ctx context.Context, b basket) (none, error) {
		if b.Item == "" {
			panic("the basket is empty")
		}
		return none{}, callOutside(ctx, debit.Name())
	})
	reprise.Bind(r, checkout, func(o *reprise.Orchestration, b basket) (none, error) {
		_, _ = reprise.Race(o, approved.Receive(o), o.Timer(time.Second))
		failed := inTurn(o, b.Item, reserve, label)
		if failed == nil {
			b.Cents += 490
		}
		if _, err := debit.Call(o, b); err != nil {
			return none{}, err
		}
		return none{}, failed
	})
}

// A person without a mouse rewinds a run whose payment gets another input, and keeps the first payment.
func TestDecide(t *testing.T) {
	dose.FullOnly(t, "starts three nodes and a browser")
	s := openShop(t)
	s.outside.breakOnly(label.Name())
	begin(s, checkout, "order-8", basket{}, "attempt 2")
	begin(s, checkout, "order-9", basket{"lamp", 4200}, "Failed")
	s.outside.breakOnly()
	b := browse(t, s.url("instance?id=order-8"))
	b.sees("#panic", "the basket is empty", "decide_test.go:")
	b.admire("panic")
	b.copies(`{"item":"","cents":0}`)
	b.open(s.url("act?action=rewind&status=failed"))
	b.admire("rewind-many")
	b.open(s.url("act?action=rewind&id=order-9"))
	b.admire("rewind")
	b.open(s.url("instance?id=order-9"))
	eval[bool](b, "delete Navigator.prototype.clipboard") // as without HTTPS
	b.copies(`{"item":"lamp","cents":4200}`)
	for _, step := range []struct{ control, selector, text, picture string }{
		{label.Name(), "#step", "Rerun from here", "failed-step"},
		{"Rerun from here…", "#plan", "a later step may have replaced it", "rewind-from"},
		{"Let it run again…", "#decided", label.Name(), "decide"},
		{"Rewind", "#why", "4690", "decision"},
		{"Keep the result…", "#decided", debit.Name(), "decide-input"},
		{"Decide", "#status", "Completed", "decided"},
	} {
		b.enterOn(kb.Tab, step.control)
		b.sees(step.selector, step.text)
		b.admire(step.picture)
	}
	if ran := s.outside.breakOnly(); !slices.Equal(ran, []string{"parcel.label order-9"}) {
		t.Errorf("after the rewind, %q ran", ran)
	}
}

// copies presses the first button Copy, and pastes into the search field once the button says that the text is there.
func (b *tab) copies(want string) {
	b.t.Helper()
	b.enterOn(kb.Tab, "Copy")
	b.sees(":focus", "Copied")
	b.press("/")
	eventually(b.t, "the clipboard has "+want, func() (bool, any) {
		// The command selectAll fails in an empty field, and the browser then skips the commands behind it.
		eval[bool](b, "document.activeElement.select(), true")
		_, err := chromedp.Call(b.ctx, input.DispatchKeyEvent, input.DispatchKeyEventParams{Type: "keyDown", Commands: []string{"paste"}})
		must(b.t, err)
		got := eval[string](b, "document.activeElement.value")
		return got == want, got
	})
}
