//go:build long

package console_test

import (
	"net/http"
	"testing"

	"github.com/reprise-run/reprise/schedule"
)

func TestScheduleShowsWarnings(t *testing.T) {
	withSite(t, func(s *site) {
		s.must(s.client.Schedules().Create(s.t.Context(), schedule.Spec{Name: "n", Cron: "0 0 4 1-7 * 0", Target: schedule.Target{Orchestration: order.Name()}}))
		s.expect(s.ask("schedule?hub=shop&name=n", nil), http.StatusOK, `write "0 0 4 * * sun#1"`)
	})
}
