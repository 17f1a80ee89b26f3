//go:build long

package journeys

import (
	"context"
	"flag"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/dose"
	"github.com/reprise-run/reprise/schedule"
)

var screenshots = flag.String("screenshots", "", "directory for the pictures of TestTour")

// TestTour looks at each screen of a cluster with all kinds of trouble: light, dark, and on a phone.
func TestTour(t *testing.T) {
	dose.FullOnly(t, "starts three nodes and a browser")
	s := openShop(t)
	b := browse(t, s.url(""))
	b.admire("empty")
	s.shipBadRelease()
	s.outside.mu.Lock()
	s.outside.delay = 300 * time.Millisecond
	s.outside.mu.Unlock()
	s.outside.breakOnly(charge.Name(), label.Name())
	must(t, s.client.Schedules().Create(t.Context(), schedule.Spec{
		Name: "nightly-import", Cron: "0 2 * * *", Zone: "Europe/Berlin", Target: schedule.Target{Orchestration: batch.Name(), Input: []byte("900")},
	}))
	_, err := s.client.Schedules().Trigger(t.Context(), "nightly-import")
	must(t, err)
	begin(s, fulfil, "order-42", "lamp", "Failed")
	begin(s, listen, "tracking-7", 1, "approved")
	begin(s, transfer, "transfer-77", "bob", "attempt 4")
	begin(s, transfer, "transfer-78", "bob", "critical section")
	s.congest()
	for _, view := range [][2]string{
		{"instance", "instance?id=transfer-77&step=1&task=3&called=card.charge"}, {"waiting", "instance?id=transfer-78"}, {"failed", "instance?id=order-42"},
		{"history", "instance?id=order-42-parcel&view=history"}, {"rewind", "act?action=rewind&id=order-42"},
		{"instances", "instances?open=order-42"}, {"filtered", "instances?waits-for=code"},
		{"entities", "entities"}, {"entity", "entity?id=@account@bob"}, {"code", "code"},
		{"queues", "queues"}, {"queue", "queue?name=tracking"}, {"queue-key", "queue?name=tracking&key=acme"}, {"queued", "instance?id=acme-4"},
		{"limiters", "limiters"}, {"limiter", "limiter?name=carrier"}, {"limiter-key", "limiter?name=carrier&key=globex"},
		{"limited", "instance?id=quote-10"}, {"rates", "act?action=rates&limiter=carrier"},
		{"schedules", "schedules"}, {"schedule", "schedule?name=nightly-import"}, {"cluster", "cluster"}, {"now", ""},
	} {
		b.open(s.url(view[1]))
		b.admire(view[0])
	}
	s.tourReleases(b)
}

// tourReleases shows a canary with a call whose new field no worker knows, and the earlier executions of a run.
func (s *shop) tourReleases(b *tab) {
	type plain struct{ Cents int }
	type reduced struct{ Cents, Discount int }
	subscribe, collect := reprise.NewOrchestrator[int, none]("plan.subscribe"), reprise.NewActivity[reduced, none]("plan.collect")
	cancel, credit := reprise.NewOrchestrator[int, none]("plan.cancel"), reprise.NewActivity[reduced, none]("plan.credit")
	old, next := reprise.NewRegistry(), reprise.NewRegistry()
	reprise.Bind(old, resize, runListen)
	reprise.Bind(old, reprise.NewActivity[plain, none](credit.Name()), func(context.Context, plain) (none, error) { return none{}, nil })
	reprise.Bind(next, resize, runListen)
	reprise.Bind(next, collect, func(context.Context, reduced) (none, error) { return none{}, nil })
	reprise.Bind(next, cancel, func(o *reprise.Orchestration, month int) (none, error) { return credit.Call(o, reduced{900, month}) })
	reprise.Bind(next, subscribe, func(o *reprise.Orchestration, month int) (none, error) {
		if _, err := collect.Call(o, reduced{900, month}); err != nil {
			return none{}, err
		}
		if _, err := approved.Await(o); err != nil {
			return none{}, err
		}
		return none{}, subscribe.ContinueAsNew(o, month+1)
	})
	s.runWorkers(2, "1.7", old)
	s.runWorkers(1, "1.8", next)
	ctx := s.t.Context()
	must(s.t, s.client.SetTaskHub(ctx, "", &history.HubSettings{KeepExecutions: 3}))
	b.open(s.url("releases"))
	b.sees("#releases", "1.7", "1.8")
	must(s.t, s.client.SetCanary(ctx, history.Canary{Release: "1.8", Percent: 10, AutoStop: true}))
	begin(s, resize, "photo-1", 1, "approved")
	begin(s, cancel, "plan-8", 1, "Discount")
	begin(s, subscribe, "plan-9", 1, "approved")
	must(s.t, client.Raise(ctx, s.client, "plan-9", reprise.NewEvent[none]("aproved"), none{}))
	for range 3 {
		s.approve("plan-9")
	}
	b.sees("#releases", "canary")
	b.admire("releases")
	b.open(s.url(""))
	b.sees("#troubles", "Discount")
	b.admire("unknown-field")
	var in client.Instance
	eventually(s.t, "three executions are kept", func() (_ bool, err any) {
		in, err = s.client.Status(ctx, "plan-9")
		return len(in.Earlier) == 3, err
	})
	b.open(s.url("instance?id=plan-9&step=1&task=1&called=plan.collect&execution=" + string(in.Earlier[0].ID)))
	b.sees("#step-input", "Discount")
	b.sees("#timeline", "untaken")
	b.admire("earlier")
}

// admire checks the looks of a page, and saves pictures of it if they are wanted.
func (b *tab) admire(name string) {
	for _, look := range []struct {
		suffix, scheme string
		width          int64
	}{{"", "light", 1280}, {"-dark", "dark", 1280}, {"-phone", "light", 390}} {
		b.prefer(look.scheme)
		b.do(chromedp.EmulateViewport(look.width, 720))
		b.looksRight()
		if *screenshots != "" {
			png, err := chromedp.Run(b.ctx, chromedp.FullScreenshot(100))
			must(b.t, err)
			must(b.t, os.MkdirAll(*screenshots, 0o755))
			must(b.t, os.WriteFile(filepath.Join(*screenshots, name+look.suffix+".png"), png, 0o644))
		}
	}
}
