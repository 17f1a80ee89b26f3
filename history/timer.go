package history

import (
	"time"

	"github.com/reprise-run/reprise/internal/pack"
)

type (
	// TimerCreated decides that a timer is to fire.
	TimerCreated struct{ FireAt time.Time }

	// TimerFired arrives when a timer is due by the partition's clock.
	TimerFired struct {
		TimerID int32
		FireAt  time.Time
	}

	// TimerCanceled decides that a timer is not needed any more.
	TimerCanceled struct{ TimerID int32 }
)

// Kind implements Body.
func (*TimerCreated) Kind() Kind  { return KindTimerCreated }
func (*TimerFired) Kind() Kind    { return KindTimerFired }
func (*TimerCanceled) Kind() Kind { return KindTimerCanceled }

func (b *TimerCreated) fields(c *pack.Codec) {
	c.Array(1)
	c.Time(&b.FireAt)
}

func (b *TimerFired) fields(c *pack.Codec) {
	c.Array(2)
	pack.Number(c, &b.TimerID)
	c.Time(&b.FireAt)
}

func (b *TimerCanceled) fields(c *pack.Codec) {
	c.Array(1)
	pack.Number(c, &b.TimerID)
}

func (b *TimerCreated) describe(l *line)  { l.time("fires", b.FireAt) }
func (b *TimerFired) describe(l *line)    { l.id(b.TimerID) }
func (b *TimerCanceled) describe(l *line) { l.id(b.TimerID) }
