//go:build long

package main

import (
	"testing"
	"time"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/examples/internal/outside"
	"github.com/reprise-run/reprise/internal/testing/exploretest"
)

// The laboratory gets one sample. Its finding arrives, or a person is told of the sample.
func TestExplore(t *testing.T) {
	exploretest.Run(t, func(x *exploretest.Trial) {
		bind(x.Registry, outside.World{})
		lab := newLab()
		h := exploretest.Begin(x, Examine, Sample{"Ada", x.Serve(lab)})
		time.Sleep(12 * time.Hour)
		for len(lab.came) > 0 {
			x.OK(client.CompleteActivity(x.Context(), x.Client, <-lab.came, Finding{Healthy: true}), client.ErrStale)
		}
		verdict, ok := exploretest.End(x, h)
		if ok {
			x.Equal(verdict, "Ada is healthy")
		}
		for key := range lab.tokens {
			x.Must(x.Do(x.Context(), key, "sample"))
		}
		x.Settled(ok, Analyse.Name(), "sample", "")
	})
}
