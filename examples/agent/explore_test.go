//go:build long

package main

import (
	"context"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/examples/agent/model"
	"github.com/reprise-run/reprise/internal/testing/exploretest"
	"github.com/reprise-run/reprise/reprisetest"
)

// The shop refunds once, and the answer says whether it has.
func TestExplore(t *testing.T) {
	exploretest.Run(t, func(x *exploretest.Trial) {
		var s shop
		url := x.Serve(&model.Mock{Limit: 10, Window: time.Second, Pace: func(context.Context, string) error { return nil }})
		x.Registry = register(model.Client{URL: url, HTTP: http.DefaultClient}, &s)
		h := exploretest.Begin(x, Agent, "Please refund order 42.", client.InQueue(Runs, "acme"))
		for item, err := range client.Read(x.Context(), x.Client, h.ID(), Output, client.FinalOnly()) {
			if x.Must(err); item.Value.Kind == "approval" {
				exploretest.Raise(x, time.Minute, Decided(item.Value.ID), true)
				break
			}
		}
		answer, ok := exploretest.End(x, h)
		for key := range s.refunds.Range {
			x.Must(x.Do(x.Context(), key.(string), "refund"))
		}
		if ok && x.Disturbed() && !strings.Contains(answer, "is refunded") {
			x.Sequence(true)
		} else {
			x.Sequence(ok, "refund")
		}
	}, reprisetest.StallRuns(2*approvalTime))
}
