//go:build long

package main

import (
	"sync"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/examples/internal/outside"
	"github.com/reprise-run/reprise/internal/testing/exploretest"
)

// The last bid before the sale is charged, and a later one is refused.
func TestExplore(t *testing.T) {
	exploretest.Run(t, func(x *exploretest.Trial) {
		bind(x.Registry, outside.World{URL: x.World()})
		h := exploretest.Begin(x, Auction, 1000)
		var callers sync.WaitGroup
		time.Sleep(time.Minute)
		callers.Go(func() {
			if bid, err := client.Update(x.Context(), x.Client, h.ID(), Higher, Raise{"ada", 500}); x.OK(err) {
				x.Equal(bid, "{ada 1500}")
			}
		})
		time.Sleep(time.Minute)
		callers.Go(func() {
			if bid, err := client.Update(x.Context(), x.Client, h.ID(), Sell, reprise.None{}); x.OK(err) {
				x.Equal(bid, "{ada 1500}")
			}
		})
		time.Sleep(50 * time.Millisecond) // the charge runs
		_, err := client.Update(x.Context(), x.Client, h.ID(), Higher, Raise{"bob", 200})
		x.Equal(x.OK(err, ErrOver, client.ErrEnded), "false")
		callers.Wait()
		_, ok := exploretest.End(x, h)
		x.Sequence(ok, `/charges {"Who":"ada","Cents":1500}`)
		x.Settled(ok, Charge.Name(), "/charges", "")
	})
}
