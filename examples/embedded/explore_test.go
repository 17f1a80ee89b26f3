//go:build long

package main

import (
	"testing"
	"time"

	"github.com/reprise-run/reprise/internal/testing/exploretest"
	"github.com/reprise-run/reprise/reprisetest"
)

// An order is paid if it has completed. Otherwise it is refunded, or the charge is named.
func TestExplore(t *testing.T) {
	for _, item := range []string{"piano", "unicorn"} {
		exploretest.Run(t, func(x *exploretest.Trial) {
			bind(x.Registry, shop{payments{x.World()}})
			h := exploretest.Begin(x, Fulfil, Order{"o1", "Ada", item, approvalFrom})
			exploretest.Raise(x, time.Hour, Approved, Approval{"bob", true})
			_, ok := exploretest.End(x, h, ErrSoldOut)
			x.Settled(ok, Charge.Name(), "/charges", "/refunds")
		}, reprisetest.StallRuns(2*approvalTime))
	}
}
