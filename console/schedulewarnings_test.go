//go:build long

package console_test

import (
	"net/http"
	"testing"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/schedule"
)

func TestScheduleShowsWarnings(t *testing.T) {
	withSite(t, func(s *site) {
		s.must(s.client.Schedules().Create(s.t.Context(), schedule.Spec{Name: "n", Cron: "0 0 4 1-7 * 0", Target: schedule.Target{Orchestration: order.Name()}}))
		s.expect(s.ask("schedule?hub=shop&name=n", nil), http.StatusOK, `write "0 0 4 * * sun#1"`)
	})
}

func TestScheduleThatDiffersFromItsCode(t *testing.T) {
	withSite(t, func(s *site) {
		spec := schedule.Spec{Name: "n", Cron: "@daily", Target: schedule.Target{Orchestration: order.Name()}}
		s.must(s.client.Schedules().Create(s.t.Context(), spec))
		spec.Cron = "@weekly"
		_, err := client.Do(s.t.Context(), s.client, api.DeclareSchedule, api.ScheduleDeclaration{ScheduleParams: api.ScheduleParams{Schedule: "n", Spec: spec}, Release: "v2"})
		s.must(err)
		s.expect(s.ask("?hub=shop", nil), http.StatusOK, "differs from its code")
		s.expect(s.ask("schedule?hub=shop&name=n", nil), http.StatusOK, "Reset to the code")
		s.expect(s.ask("act?hub=shop&schedule=n&action=reset", nil), http.StatusOK, "Loses the settings")
	})
}
