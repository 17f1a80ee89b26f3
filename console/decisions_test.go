//go:build long

package console_test

import (
	"context"
	"errors"
	"fmt"
	"html"
	"net/http"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/console"
	"github.com/reprise-run/reprise/reprisetest"
)

// withPayouts has the failed runs "a" and "b". Each has slept, failed to get a price, and paid 0. From now on the price
// is 7. paid counts the later payments.
func withPayouts(t *testing.T, test func(s *site, paid *atomic.Int32)) {
	synctest.Test(t, func(t *testing.T) {
		var repaired atomic.Bool
		var paid atomic.Int32
		r, price, pay := reprise.NewRegistry(), reprise.NewActivity[string, string]("price"), reprise.NewActivity[string, string]("pay"+evil)
		reprise.Bind(r, price, func(context.Context, string) (string, error) {
			if !repaired.Load() {
				return "", reprise.NewError("refused", evil)
			}
			return "7", nil
		})
		reprise.Bind(r, pay, func(context.Context, string) (string, error) { return fmt.Sprint(paid.Add(1)), nil })
		reprise.Bind(r, order, func(o *reprise.Orchestration, _ string) (string, error) {
			_, _ = reprise.Race(o, goOn.Receive(o), o.Timer(time.Second))
			amount, err := price.Call(o, "")
			if err != nil {
				amount = "0"
			}
			_, _ = pay.Call(o, amount+" euros")
			return "", err
		})
		c := reprisetest.Start(t, r).Client()
		s := &site{t, c.InTaskHub("shop"), console.New(c)}
		s.start("a", `""`)
		s.start("b", `""`)
		repaired.Store(true)
		paid.Store(0)
		test(s, &paid)
	})
}

// clickOn follows links in turn, and returns the query of the last view.
func (s *site) clickOn(view string, texts ...string) string {
	s.t.Helper()
	for _, text := range texts {
		s.namesNoFlag(view)
		page := s.ask(view, nil).Body.String()
		m := regexp.MustCompile(`href="./([^"]*)"[^>]*>` + text).FindStringSubmatch(page)
		if _, main, _ := strings.Cut(page, "<main"); m == nil || strings.Contains(page, "<blink") {
			s.t.Fatalf("%s lacks the link %q, or has a user's markup: %s", view, text, main)
		}
		view = html.UnescapeString(m[1])
	}
	_, query, _ := strings.Cut(view, "?")
	return query
}

const payout = "instance?hub=shop&id=a"

func TestDecide(t *testing.T) {
	withPayouts(t, func(s *site, paid *atomic.Int32) {
		s.expect(s.ask("act?"+s.clickOn(payout, "Rewind…"), nil), http.StatusOK, "a later step may have replaced it")
		early := s.dialog(s.clickOn(payout, "Rewind…", "Go on, even if it acts twice"), `class="danger"`)
		s.confirm(s.dialog(s.clickOn(payout, "Rewind…", "Let it run again"), "Your decisions"), `"7 euros"`)
		s.dialog(s.clickOn(payout, "Go on, even if it acts twice", "Take back"), "Choose a decision")
		s.expect(s.ask(payout, nil), http.StatusOK, `"0 euros"`)
		s.expect(s.ask("act", early), http.StatusConflict, "has changed since") // its reader has not seen the new input
		s.confirm(s.dialog(s.clickOn(payout, "Keep the result"), "Your decisions"), ">Completed<")
		if paid.Load() != 0 {
			t.Error("it has paid again")
		}
		s.dialog("id=b&action=rewind&ignore=nothing", "This applies to no step")
		s.expect(s.ask("act?hub=shop&id=b&action=rewind&run-again=x&keep-failure=x", nil), http.StatusBadRequest, "contradict")
	})
}

func TestDecideForMany(t *testing.T) {
	withPayouts(t, func(s *site, paid *atomic.Int32) {
		s.confirm(s.dialog(s.clickOn("instances?hub=shop&status=failed", "Rewind…", "Let it run again"), "2 of them may need a decision"), "2 done")
		s.dialog(s.clickOn("?hub=shop", "Decide all"), "asks with another input")
		s.confirm(s.dialog(s.clickOn("instances?hub=shop&waits-for=decision", "Decide…", "Go on, even if it acts twice"), "a second time"), "Decide: 2 instances")
		if s.expect(s.ask(payout, nil), http.StatusOK, ">Completed<"); paid.Load() != 2 {
			t.Errorf("two runs have paid %d times", paid.Load())
		}
	})
}

func TestRewindFromAStep(t *testing.T) {
	withPayouts(t, func(s *site, _ *atomic.Int32) {
		s.dialog("id=a&action=rewind&from=99", "to go back to")
		s.dialog(s.clickOn(payout, "price", "Rerun from here…", "Let it run again"), "runs again with the same idempotency key")
		s.dialog(s.clickOn(payout, "Rewind…", "Rewind from here"), "waits its whole time again")
		s.confirm(s.dialog(s.clickOn(payout, "timer", "Rerun from here…", "Let it run again"), "waits its whole time again"), "before the rewind")
	})
}

func TestRewindAChildAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := reprise.NewRegistry()
		reprise.Bind(r, order, func(o *reprise.Orchestration, in string) (string, error) {
			if in != "" {
				return "", errors.New(in)
			}
			_, _ = order.Call(o, "declined", reprise.ChildID("a"))
			return "", o.Sleep(24 * time.Hour)
		})
		c := reprisetest.Start(t, r).Client()
		s := &site{t, c.InTaskHub("shop"), console.New(c)}
		s.start("parent", `""`)
		if to := s.clickOn(payout, "Rewind…", "Open the run above"); !strings.Contains(to, "id=parent") {
			t.Errorf("the link leads to %s", to)
		}
		s.dialog(s.clickOn(payout, "Rewind…", "Rewind it alone"), "If one has replaced it, the work is done twice")
	})
}
