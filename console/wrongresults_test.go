//go:build long

package console_test

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/console"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/reprisetest"
)

// withClaims has the run claim-1, which was approved and has completed, and claim-2, which waits for its approval.
func withClaims(t *testing.T, test func(s *site, approve func(history.InstanceID))) {
	r, approval := reprise.NewRegistry(), reprise.NewEvent[bool]("approval")
	claim, archive := reprise.NewOrchestrator[string, string]("claim"), reprise.NewOrchestrator[string, string]("archive")
	step := func(name string) func(*reprise.Orchestration, string) (string, error) {
		a := reprise.NewActivity[string, string](name)
		reprise.Bind(r, a, func(_ context.Context, in string) (string, error) {
			time.Sleep(time.Second) // so that the steps and the messages have an order in time
			return in, nil
		})
		return func(o *reprise.Orchestration, in string) (string, error) { return a.Call(o, in) }
	}
	ask, pay := step("ask"), step("pay")
	reprise.Bind(r, archive, step("store"))
	reprise.Bind(r, claim, func(o *reprise.Orchestration, in string) (string, error) {
		if _, err := ask(o, in); err != nil {
			return "", err
		}
		if _, err := approval.Await(o); err != nil {
			return "", err
		}
		if _, err := pay(o, in); err != nil {
			return "", err
		}
		return archive.Call(o, in, reprise.ChildID(reprise.InstanceID(in+"-archive")))
	})
	synctest.Test(t, func(t *testing.T) {
		c := reprisetest.Start(t, r).Client()
		s := &site{t, c.InTaskHub("shop"), console.New(c)}
		approve := func(id history.InstanceID) {
			time.Sleep(time.Minute) // it reaches its wait
			s.must(client.Raise(t.Context(), s.client, id, approval, true))
			_, err := s.client.Wait(t.Context(), id)
			s.must(err)
			time.Sleep(time.Minute) // a dialog selects only what is older than itself
		}
		for _, id := range []history.InstanceID{"claim-1", "claim-2"} {
			_, err := client.Run(t.Context(), s.client, claim, string(id), client.WithID(id))
			s.must(err)
		}
		approve("claim-1")
		test(s, approve)
	})
}

const claims = "act?hub=shop&action=rewind&id-prefix=claim-"

// The first dialog is for failed runs, and the way from there must not keep its bounds.
func TestBulkRewindFromAStepTakesOpenRuns(t *testing.T) {
	withClaims(t, func(s *site, _ func(history.InstanceID)) {
		form := s.dialog(s.clickOn(claims, "Rewind from a step"), "Name of the step")
		form.Set("from", "ask")
		job := s.dialog(s.clickOn("act?deliver=archive&"+form.Encode(), "Drop it"), "Changes 2 instances")
		s.confirm(job, `from="ask"`)
	})
}

func TestBulkRewindFromAMistypedStep(t *testing.T) {
	withClaims(t, func(s *site, _ func(history.InstanceID)) {
		w := s.ask(claims+"&from=aks", nil)
		s.expect(w, http.StatusOK, "none of them has that step")
		s.expect(w, http.StatusOK, "0 instances")
	})
}

// An approval that came after an earlier rewind, and before the payment, is no answer to that payment.
func TestSecondRewindKeepsAnEarlierApproval(t *testing.T) {
	withClaims(t, func(s *site, approve func(history.InstanceID)) {
		s.confirm(s.dialog("action=rewind&id=claim-2&from=ask&drop=approval", ""), "claim-2")
		approve("claim-2")
		s.dialog("action=rewind&id=claim-2&from=pay&deliver=archive", `id="confirm"`)
		s.dialog("action=rewind&id=claim-2&from=ask", "may be an answer to its old result")
	})
}

func TestAMessageIsDecidedBeforeAPaymentCanBeIgnored(t *testing.T) {
	withClaims(t, func(s *site, _ func(history.InstanceID)) {
		for _, view := range []string{claims + "&from=ask&deliver=archive", "act?hub=shop&action=rewind&id=claim-1&from=ask&deliver=archive"} {
			if page := s.ask(view, nil).Body.String(); strings.Contains(page, "ignore=pay") {
				t.Errorf("%s offers to ignore the payment", view)
			}
			s.dialog(s.clickOn(view, "Drop it"), "ignore=pay")
		}
	})
}

func TestRewindWithParentsLeadsToTheTop(t *testing.T) {
	withClaims(t, func(s *site, _ func(history.InstanceID)) {
		w := s.ask("act", s.dialog("action=rewind&id=claim-1-archive&from=store&with-parents=true", ""))
		if to := w.Header().Get("Location"); !strings.HasSuffix(to, "id=claim-1") {
			t.Errorf("it leads to %q", to)
		}
	})
}

func TestWhyOffersARewindForAWrongResult(t *testing.T) {
	withClaims(t, func(s *site, _ func(history.InstanceID)) {
		answer, err := s.client.Why(s.t.Context(), "claim-1")
		if s.must(err); !strings.Contains(fmt.Sprint(answer.Advice), "--from STEP --dry-run") {
			t.Errorf("why advises %v", answer.Advice)
		}
	})
}

func TestARepeatedRedoAsksForAnotherReason(t *testing.T) {
	withClaims(t, func(s *site, _ func(history.InstanceID)) {
		const again = "action=rewind&id=claim-1&from=pay&redo=pay&redo=archive"
		s.confirm(s.dialog(again, ""), "claim-1")
		_, err := s.client.Wait(s.t.Context(), "claim-1")
		s.must(err)
		form := s.dialog(s.clickOn("act?hub=shop&"+again, "Give another reason"), `name="reason"`)
		form.Set("reason", "wrong again")
		s.dialog(form.Encode(), "Your decision for")
	})
}
