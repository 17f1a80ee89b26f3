package local

import (
	"context"
	"sync/atomic"

	"github.com/reprise-run/reprise/cluster/internal/member/gossip"
)

// Alone is the [Membership] of a node that never meets another one.
type Alone struct{ self atomic.Pointer[gossip.Member] }

// Start implements [Membership].
func (a *Alone) Start(_ context.Context, self gossip.Member, _ []string, _ func()) error {
	a.Update(self)
	return nil
}

// Members implements [Membership].
func (a *Alone) Members() []gossip.Member {
	if self := a.self.Load(); self != nil {
		return []gossip.Member{*self}
	}
	return nil
}

// Update implements [Membership].
func (a *Alone) Update(self gossip.Member) { a.self.Store(&self) }

// Leave implements [Membership].
func (*Alone) Leave(context.Context) error { return nil }

// Close implements [Membership].
func (*Alone) Close() error { return nil }
