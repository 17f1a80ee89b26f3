//go:build long

package console_test

import (
	"context"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/schedule"
)

func TestDialogOfAReplacedInstance(t *testing.T) {
	withSite(t, func(s *site) {
		s.start("a", `""`)
		terminate := s.dialog("id=a&action=terminate", "")
		s.confirm(terminate, ">Terminated<")
		s.confirm(s.dialog("id=a&action=restart", ""), ">Running<")
		s.expect(s.ask("act", terminate), http.StatusConflict, "has changed since")
	})
}

// As many instances match as before, but they are other runs.
func TestDialogOfAJobSparesLaterRuns(t *testing.T) {
	withSite(t, func(s *site) {
		s.start("a", `"fail"`)
		purge := s.dialog("id-prefix=a&action=purge", "1 instance")
		s.must(s.client.Rewind(s.t.Context(), "a", ""))
		s.expect(s.ask("act", purge), http.StatusConflict, "No orchestration fits")
	})
}

func TestDialogOfAJobSaysWhatIsLost(t *testing.T) {
	withSite(t, func(s *site) {
		s.start("a", `"parent"`)
		s.dialog("status=failed&action=restart", "histories stay readable")
		s.dialog("status=failed&action=purge&recursive=yes", "The number leaves out")
	})
}

func TestDialogOfAChangedSchedule(t *testing.T) {
	withSite(t, func(s *site) {
		spec := schedule.Spec{Name: "s", Cron: "0 2 * * *", Overlap: schedule.Cancel, Target: schedule.Target{Orchestration: order.Name(), Input: []byte(`""`)}}
		s.must(s.client.Schedules().Create(s.t.Context(), spec))
		trigger, backfill := s.dialog("schedule=s&action=trigger", ""), s.dialog("schedule=s&action=backfill&from=3d&to=1d", "")
		s.confirm(trigger, "")
		s.expect(s.ask("act", trigger), http.StatusConflict, "the old run is canceled")
		spec.Target.Orchestration = "other"
		s.must(s.client.Schedules().Replace(s.t.Context(), spec))
		s.expect(s.ask("act", backfill), http.StatusConflict, "Starts other")
	})
}

// After some line breaks, the field would look empty.
func TestLinkCannotBringData(t *testing.T) {
	withSite(t, func(s *site) {
		w := s.ask("act?id=@board@1&operation=write&data="+strings.Repeat("%0A", 9)+"1000000", nil)
		s.expect(w, http.StatusOK, "></textarea>")
	})
}

// A person who takes the error for a refusal would send the signal twice.
func TestActionWithoutAnswer(t *testing.T) {
	withFaults(t, func(ctx context.Context, call *client.Call) error {
		if call.Operation == "signal" {
			<-ctx.Done()
		}
		return ctx.Err()
	}, func(s *site) {
		s.expect(s.ask("act", url.Values{"id": {"@board@1"}, "operation": {"write"}}), http.StatusServiceUnavailable, "may have been done")
	})
}

func TestActionsUnderOverload(t *testing.T) {
	withFaults(t, func(context.Context, *client.Call) error { return client.ErrShed }, func(s *site) {
		s.expect(s.ask("instance?id=a", nil), http.StatusServiceUnavailable, `"./act?action=terminate&id=a"`)
		s.expect(s.ask("instances?name=order", nil), http.StatusServiceUnavailable, `"./act?action=suspend&name=order"`)
		s.expect(s.ask("schedule?name=s", nil), http.StatusServiceUnavailable, `"./act?action=pause&schedule=s"`)
		s.expect(s.ask("entity?id=@board@1", nil), http.StatusServiceUnavailable, "do not repeat it")
	})
}

func TestExpiryDialog(t *testing.T) {
	withSite(t, func(s *site) {
		s.expect(s.ask("act?hub=shop&action=expiry", nil), http.StatusOK, "or forever")
		for _, bad := range []string{"0s", "-1h", "1ms", "soon"} {
			s.expect(s.ask("act?hub=shop&action=expiry&stay="+bad, nil), http.StatusBadRequest, "such as 36h")
		}
		s.confirm(s.dialog("action=expiry&stay=30d", "also those that exist now"), "are deleted after 30")
		s.confirm(s.dialog("action=expiry&stay=forever", "until somebody deletes"), "stay forever")
	})
}
