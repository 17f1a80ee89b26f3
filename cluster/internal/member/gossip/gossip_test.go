package gossip

import (
	"errors"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/memberlist"
)

// A change that memberlist could not send is sent again.
func TestUpdateIsRepeated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGossip(Config{Name: "a", Logger: slog.New(slog.DiscardHandler)})
		told := make(chan Member, 10)
		failures := 3
		g.wg.Go(func() {
			g.keepUpdated(func(time.Duration) error {
				g.mu.Lock()
				self := g.self
				g.mu.Unlock()
				told <- self
				if failures > 0 {
					failures--
					return errors.New("timeout waiting for update broadcast")
				}
				return nil
			})
		})
		g.Update(Member{Name: "a", Cluster: "x"})
		for range 4 {
			if m := <-told; m.Cluster != "x" {
				t.Errorf("told %+v", m)
			}
		}
		time.Sleep(time.Minute) // longer than it pauses between two attempts
		if len(told) > 0 {
			t.Errorf("told %d times more", len(told))
		}
		g.cancel()
		g.wg.Wait()
	})
}

func TestBannedNodesAreIgnored(t *testing.T) {
	g := newGossip(Config{Name: "a", Banned: func(name string) bool { return name == "b" }})
	g.alive["b"], g.alive["c"] = Member{Name: "b"}, Member{Name: "c"}
	if got := g.Members(); len(got) != 1 || got[0].Name != "c" {
		t.Errorf("the members are %v", got)
	}
	if b, c := g.NotifyAlive(&memberlist.Node{Name: "b"}), g.NotifyAlive(&memberlist.Node{Name: "c"}); b == nil || c != nil {
		t.Errorf("b: %v, c: %v", b, c)
	}
}
