//go:build long

package server

import (
	"bytes"
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
)

// tenMegabits is a speed in bytes a second, at which eightMegabytes take longer than the time of an attempt.
const tenMegabits = 10_000_000 / 8

func eightMegabytes() history.Payload { return bytes.Repeat([]byte("1"), 8<<20) }

func TestLargeValuesPassSlowLink(t *testing.T) {
	for name, callsBefore := range map[string]int{"unary": 0, "with a shared stream": 20} {
		t.Run(name, func(t *testing.T) {
			inNetwork(t, func(t *testing.T, n *network) {
				m, large := newMember("ours", firstAddr), eightMegabytes()
				m.status = func(api.StatusRequest) (api.Instance, error) { return api.Instance{Input: large}, nil }
				h := n.serve(firstAddr, m)
				h.bytesPerSecond = tenMegabits
				c := n.client(firstAddr)
				n.raise(c, callsBefore)
				var both sync.WaitGroup
				for range 2 { // they share the link, so each takes longer than the client's patience
					both.Go(func() {
						if err := c.RaiseEvent(t.Context(), "i", "paid", large); err != nil {
							t.Error(err)
						}
					})
				}
				both.Wait()
				h.got(t, int64(callsBefore)+2)
				if in, err := c.Status(t.Context(), "i"); err != nil || !bytes.Equal(in.Input, large) {
					t.Errorf("read %d bytes: %v", len(in.Input), err)
				}
			})
		})
	}
}

// Neither a large request nor other calls make the client wait for a node that does not answer.
func TestSlowLinkIsNoExcuse(t *testing.T) {
	givesUp := func(t *testing.T, c *client.Client, event string, value history.Payload) {
		ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
		defer cancel()
		if err := c.RaiseEvent(ctx, "i", event, value); !errors.Is(err, client.ErrUnavailable) || ctx.Err() != nil {
			t.Errorf("%v, want that the client gives up by itself", err)
		}
	}
	inNetwork(t, func(t *testing.T, n *network) {
		h := n.serve(firstAddr, newMember("ours", firstAddr))
		h.bytesPerSecond = tenMegabits
		c := n.client(firstAddr)
		time.AfterFunc(time.Second, func() { h.silent.Store(true) })
		givesUp(t, c, "paid", eightMegabytes())
	})
	inNetwork(t, func(t *testing.T, n *network) {
		m := newMember("ours", firstAddr)
		m.raise = func(r api.RaiseRequest) error {
			if r.Name == "stuck" {
				<-t.Context().Done()
			}
			return nil
		}
		n.serve(firstAddr, m)
		c := n.client(firstAddr)
		var stuck sync.WaitGroup
		stuck.Go(func() { givesUp(t, c, "stuck", nil) })
		n.raise(c, 400)
		stuck.Wait()
	})
}
