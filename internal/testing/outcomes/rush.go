//go:build long

package outcomes

import (
	"context"
	"slices"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
)

// The limiter of a rush grants rushRate permits in each rushWindow.
const rushRate, rushWindow = 3, time.Second

var rush = reprise.NewOrchestrator[string, none]("rush")

// rush makes two calls at once. All runs of its program share a limiter.
func (c code) rush(o *reprise.Orchestration, path string) error {
	rates := []reprise.LimiterOption{reprise.AtMost(rushRate, rushWindow)}
	if c.order(path).program.has(Bursts) {
		rates = append(rates, reprise.Burst(rushRate))
	}
	opts := []reprise.ActivityOption{reprise.Uses(reprise.NewLimiter("rush-"+programOf(path), rates...))}
	if s := c.order(path).steps[path]; s.has(Busy) {
		opts = append(opts, retries(s))
	}
	c.at(Reached, path)
	_, err := reprise.All(o, act.Start(o, call{Path: path}, opts...), act.Start(o, call{Path: path, After: "first"}, opts...))
	c.at(Passed, path)
	return err
}

func (o *order) playRush(ctx context.Context, e *evidence) error {
	o.setRoot(o.instanceOf(o.program.Steps[0].Path))
	for _, s := range o.program.Steps {
		o.enrol(o.instanceOf(s.Path), nil)
		if _, err := client.Run(ctx, o.client, rush, s.Path, client.WithID(o.instanceOf(s.Path))); err != nil {
			return err
		}
	}
	o.settle(e, judge.rush)
	return nil
}

// rush counts requests. Each had its permit after the start of the program; in a healthy cluster, just before it came.
func (j judge) rush() {
	j.sceneEnds(j.canceledWhileBusy)
	for i, first := range j.requests {
		for n, q := range j.requests[i:] {
			since := first.from.Add(-prompt)
			if since.Before(j.began) || permitsNotCalls.excuses(slices.Contains(j.met, Crowded) || j.delayed(j.began, q.from)) {
				since = j.began
			}
			if took := q.from.Sub(since); took+rounding < time.Duration(n/rushRate)*rushWindow {
				j.complain(rateIsKept, "%d calls got permits within %v", n+1, took)
				return
			}
		}
	}
}
