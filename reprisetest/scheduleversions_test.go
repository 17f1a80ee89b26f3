package reprisetest_test

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/preflight"
	"github.com/reprise-run/reprise/reprisetest"
	"github.com/reprise-run/reprise/schedule"
)

func TestScheduleNeedsItsVersion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		code := func(versions ...string) *reprise.Registry {
			r := reprise.NewRegistry()
			for _, v := range versions {
				reprise.Bind(r, payroll.Version(v), func(_ *reprise.Orchestration, hour int) (int, error) { return hour, nil })
			}
			return r
		}
		ctx, c := t.Context(), reprisetest.Start(t, code("1", "2")).Client()
		spec := schedule.Spec{Name: "pay", Cron: "@hourly", Runs: 1, Target: schedule.Target{Orchestration: "payroll", Version: "1", Input: history.Payload("1")}}
		if err := errors.Join(c.Schedules().Create(ctx, spec), c.Schedules().Pause(ctx, "pay", "")); err != nil {
			t.Fatal(err)
		}
		if uses, err := c.CodeInUse(ctx); err != nil || !slices.Equal(uses, []history.CodeUse{{Name: "payroll", Version: "1", Schedules: 1}}) {
			t.Errorf("code in use: %+v, %v", uses, err)
		}
		report, err := preflight.Run(ctx, c, code("2"))
		if !errors.Is(err, preflight.ErrMismatch) || !strings.Contains(err.Error(), `give schedule "pay" another one`) ||
			!strings.Contains(report.String(), "payroll version 1: the runs of 1 schedule would park, for example pay") {
			t.Errorf("without version 1: %v\n%v", err, report)
		}
		if report, err := preflight.Run(ctx, c, code("1")); err != nil || report.Schedules != 1 || report.Instances != 0 {
			t.Errorf("with version 1: %v\n%v", err, report)
		}

		if err := c.Schedules().Resume(ctx, "pay"); err != nil {
			t.Fatal(err)
		}
		time.Sleep(2 * time.Hour) // simulated
		if report, err := preflight.Run(ctx, c, code("2")); err != nil {
			t.Errorf("after the schedule has ended: %v\n%v", err, report)
		}
	})
}
