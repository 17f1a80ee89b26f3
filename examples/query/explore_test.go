//go:build long

package main

import (
	"errors"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/examples/internal/outside"
	"github.com/reprise-run/reprise/internal/testing/exploretest"
)

// The events count in their order, and a cancellation buys nothing.
func TestExplore(t *testing.T) {
	exploretest.Run(t, func(x *exploretest.Trial) {
		bind(x.Registry, outside.World{})
		h := exploretest.Begin(x, Shop, reprise.None{})
		exploretest.Raise(x, time.Minute, Put, Item{"lamp", 42})
		exploretest.Raise(x, time.Minute, Remove, "lamp")
		exploretest.Raise(x, time.Minute, Put, Item{"lamp", 35})
		exploretest.Raise(x, time.Minute, CheckOut, reprise.None{})
		if cart, err := h.Result(x.Context()); x.OK(err) {
			x.Equal(cart, "{[{lamp 35}] 35}")
		} else if !errors.Is(err, reprise.ErrCanceled) {
			x.Error(err)
		}
	})
}
