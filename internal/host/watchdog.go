package host

import (
	"context"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"
)

// Silence is counted in ticks, so a laptop that has slept does not blame its guest.
const (
	pingInterval = time.Second
	pauseTicks   = 5
	giveUpTicks  = 120
)

// watchdog keeps work away from a guest whose main loop is blocked. The connection would not show that, because the
// host keeps it alive.
type watchdog struct {
	worker interface {
		Pause()
		Disconnect()
		Resume()
	}
	log   *slog.Logger
	ping  func()
	pongs <-chan struct{}

	silent atomic.Int64 // ticks since the ping that has no answer yet
}

// run watches until ctx is done.
func (d *watchdog) run(ctx context.Context) {
	ticker := time.NewTicker(pingInterval)
	defer ticker.Stop()
	for asked := false; ; {
		select {
		case <-ctx.Done():
			return
		case <-d.pongs:
			asked = false
			d.answered()
		case <-ticker.C:
			if asked {
				d.missed()
			} else {
				asked = true
				go d.ping() // it blocks while the pipe is full
			}
		}
	}
}

func (d *watchdog) missed() {
	switch ticks := d.silent.Add(1); ticks {
	case pauseTicks:
		d.worker.Pause()
		d.log.Warn("stopped taking work, because the main loop of the program is blocked; move long computations and blocking calls to a thread",
			"for", pauseTicks*pingInterval)
	case giveUpTicks:
		d.worker.Disconnect()
		d.log.Error("disconnected, because the main loop of the program is still blocked; other workers get its work",
			"for", giveUpTicks*pingInterval)
	}
}

func (d *watchdog) answered() {
	if ticks := d.silent.Swap(0); ticks >= pauseTicks {
		d.worker.Resume()
		d.log.Info("resumed, because the main loop of the program answered again", "after", time.Duration(ticks)*pingInterval)
	}
}

// blocked returns nil unless the guest is blocked. It is safe for concurrent use.
func (d *watchdog) blocked() error {
	if ticks := d.silent.Load(); ticks >= pauseTicks {
		return fmt.Errorf("the main loop of the program has been blocked for %v", time.Duration(ticks)*pingInterval)
	}
	return nil
}
