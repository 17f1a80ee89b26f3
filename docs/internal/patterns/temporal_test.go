//go:build long

package patterns

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/docs/internal/patterns/temporal"
	"github.com/reprise-run/reprise/internal/testing/exploretest"
	"github.com/reprise-run/reprise/reprisetest"
)

// port gives the trial the registry of the page, with activities that write to the ledger.
func port(x *exploretest.Trial) {
	x.Registry = temporal.Registry()
	exploretest.Effect(x, temporal.Charge, "paid")
	exploretest.Effect(x, temporal.Refund, none{})
	exploretest.Effect(x, temporal.Ship, none{})
}

func TestPortedSaga(t *testing.T) {
	exploretest.Run(t, func(x *exploretest.Trial) {
		port(x)
		x.Start()
		_, err := temporal.Buy(x.Context(), x.Client, "o1", temporal.Order(lamp))
		paid(x, x.OK(err))
		shipped(x, err == nil)
	})
}

func TestPortedSelector(t *testing.T) {
	for _, after := range []time.Duration{71 * time.Hour, 73 * time.Hour} {
		exploretest.Run(t, func(x *exploretest.Trial) {
			h := exploretest.Begin(x, exploretest.Program(x, func(o *reprise.Orchestration, _ none) (bool, error) { return temporal.ApproveFunc(o) }), none{})
			exploretest.Raise(x, after, temporal.Approved, true)
			if yes, ok := exploretest.End(x, h); ok {
				x.Equal(yes, fmt.Sprint(after < 72*time.Hour))
			}
		}, reprisetest.StallRuns(100*time.Hour))
	}
}

func TestPortedCondition(t *testing.T) {
	for _, after := range []time.Duration{time.Hour, 24 * time.Hour} {
		exploretest.Run(t, func(x *exploretest.Trial) {
			h := exploretest.Begin(x, exploretest.Program(x, func(o *reprise.Orchestration, cents int) (bool, error) {
				paid, err := temporal.CollectFunc(o, cents)
				return paid, errors.Join(err, o.Sleep(48*time.Hour))
			}), 100)
			first, second := update(x, time.Hour, temporal.Pay, 60), update(x, after, temporal.Pay, 40)
			accepted := errors.Join(<-first, <-second) == nil
			if paid, ok := exploretest.End(x, h); ok {
				x.Equal(paid, fmt.Sprint(accepted))
				x.Equal(paid, fmt.Sprint(after == time.Hour))
			}
		}, reprisetest.StallRuns(30*time.Hour))
	}
}

func TestPortedChildren(t *testing.T) {
	exploretest.Run(t, func(x *exploretest.Trial) {
		port(x)
		reprise.Bind(x.Registry, temporal.Remind, func(o *reprise.Orchestration, _ string) (none, error) { return none{}, o.Sleep(1000 * time.Hour) })
		_, ok := exploretest.Execute(x, exploretest.Program(x, temporal.PlaceAllFunc), []temporal.Order{temporal.Order(lamp)})
		paid(x, ok)
		shipped(x, ok)
		for in, err := range x.Client.List(x.Context(), client.Filter{}) {
			if x.Must(err); !in.Status.Ended() {
				x.Errorf("%s outlives its parent", in.Name)
			}
		}
	})
}

func TestPortedSession(t *testing.T) {
	exploretest.Run(t, func(x *exploretest.Trial) {
		port(x)
		reprise.Bind(x.Registry, temporal.Publish, temporal.PublishFunc)
		reprise.Bind(x.Registry, temporal.Download, temporal.DownloadFunc)
		reprise.Bind(x.Registry, temporal.Encode, func(_ context.Context, f temporal.File) (temporal.File, error) {
			return temporal.File{Host: f.Host, Path: "film.mp4"}, nil
		})
		reprise.Bind(x.Registry, temporal.Upload, func(ctx context.Context, f temporal.File) (string, error) {
			return "", x.Do(ctx, f.Path, "upload "+f.Path)
		})
		publish := exploretest.Program(x, temporal.PublishSomewhereFunc)
		x.Start(reprisetest.Labels(map[string]string{"host": temporal.Host()}))
		_, ok := exploretest.Execute(x, publish, "film")
		x.Settled(ok, "video.upload", "upload film.mp4", "")
	})
}

func TestPortedSubscription(t *testing.T) {
	exploretest.Run(t, func(x *exploretest.Trial) {
		port(x)
		reprise.Bind(x.Registry, temporal.Subscribe, temporal.SubscribeFunc)
		h := exploretest.Begin(x, temporal.Subscribe, temporal.Order(lamp))
		time.Sleep(45 * 24 * time.Hour)
		x.Must(h.Cancel(x.Context()))
		exploretest.End(x, h, reprise.ErrCanceled)
		x.Sequence(!x.Disturbed(), "card.charge", "parcel.ship", "card.charge", "parcel.ship")
	})
}

func TestPortedSchedule(t *testing.T) {
	exploretest.Run(t, func(x *exploretest.Trial) {
		temporal.ScheduleExportFunc(x.Registry)
		begin := time.Now().Unix()
		reprise.Bind(x.Registry, temporal.ExportRows, func(ctx context.Context, p temporal.Period) (none, error) {
			hours := fmt.Sprint(max(p.From-begin, 0)/3600, " to ", (p.Until-begin)/3600)
			return none{}, x.Do(ctx, hours, hours)
		})
		x.Start(reprisetest.Retention(12 * time.Hour))
		time.Sleep(24 * time.Hour) // simulated; the first night
		x.Must(x.Client.Schedules().Pause(x.Context(), "nightly", ""))
		time.Sleep(6 * time.Hour) // simulated; a time is missed
		_, err := x.Client.Schedules().Trigger(x.Context(), "nightly")
		x.Must(err)
		time.Sleep(time.Hour)                                       // simulated; the triggered run ends
		x.Must(x.Client.Schedules().Resume(x.Context(), "nightly")) // hour 26 runs after hour 30
		time.Sleep(24 * time.Hour)                                  // simulated; the next night
		if !x.Disturbed() {                                         // otherwise the next run takes over the hours of a failed one
			x.Sequence(true, "0 to 2", "2 to 30", "30 to 50")
		}
		reached := map[string]bool{"0": true}
		for _, hours := range x.Effects() {
			from, until, _ := strings.Cut(hours, " to ")
			if reached[until] = true; !reached[from] {
				x.Errorf("the exports leave a gap: %q", x.Effects())
			}
		}
	})
}

func TestPortedDynamicActivities(t *testing.T) {
	exploretest.Run(t, func(x *exploretest.Trial) {
		temporal.BindScriptsFunc(x.Registry, func(script string, in []byte) ([]byte, error) {
			return []byte(strconv.Quote(script)), x.Do(x.Context(), script, script+string(in))
		})
		_, ok := exploretest.Execute(x, exploretest.Program(x, temporal.InterpretFunc), []string{"a", "b"})
		x.Sequence(ok, "a", `b"a"`)
	})
}
