package host

import (
	"bufio"
	"io"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise/internal/chans"
)

const (
	// settlingPings is how many turns the guest's main loop gets before time jumps. A chain of tasks in asyncio needs
	// a turn for each link.
	settlingPings = 10
	// After attempts have held time back for attemptPatience, it passes at the real pace, in steps of realStep.
	attemptPatience, realStep = 2 * time.Second, 50 * time.Millisecond
	// lookInterval is how often the clock looks for frames of the guest while time jumps.
	lookInterval = time.Hour
)

// testClock stands between the guest and a host that runs in a bubble of testing/synctest. It passes all frames on,
// and decides from them when simulated time may jump.
//
// A bubble's time jumps when all its goroutines wait for each other or for a timer. A wait for a channel from outside
// does not count. So the clock holds time by waiting for the guest's next frame, and lets it go by waiting for the
// host's next one.
type testClock struct {
	// These channels are from outside of the bubble.
	fromGuest chan frame
	ticks     <-chan time.Time // one for each realStep
	spokeOut  chan struct{}    // has a value if the host has sent a frame

	spokeIn chan struct{} // the same, in the bubble
	guest   *guest        // only its pipes are used

	mu      sync.Mutex // guards waiting
	waiting waiting
}

// simulate runs a host in a bubble, and connects it to the guest. It returns the first error of a pipe to the guest.
// The bubble stays, with its time held: those who wait for a lost guest never return, so it cannot end.
func simulate(g *guest, host func(t *testing.T, g *guest) error) error {
	ticker := time.NewTicker(realStep)
	defer ticker.Stop()
	c := &testClock{fromGuest: make(chan frame), ticks: ticker.C, spokeOut: make(chan struct{}, 1), guest: g, waiting: newWaiting()}
	go g.route(func(f frame) { c.fromGuest <- f })
	// A T is the only way into a bubble. Nothing reports to this one.
	go synctest.Test(new(testing.T), func(t *testing.T) {
		c.spokeIn = make(chan struct{}, 1)
		hostIn, toHost := io.Pipe()
		inside := newGuest(hostIn, nil)
		inside.relay = c.forward
		go func() { g.lose(host(t, inside)) }()
		c.run(bufio.NewWriter(toHost))
	})
	return <-g.lost
}

// forward passes a frame of the host on. It is safe for concurrent use.
func (c *testClock) forward(f frame) {
	c.mu.Lock()
	c.waiting.hostSaid(f)
	c.mu.Unlock()
	chans.Signal(c.spokeIn)
	chans.Signal(c.spokeOut)
	c.guest.send(f)
}

// run passes the frames of the guest on, and holds time or lets it go. It never returns.
func (c *testClock) run(toHost *bufio.Writer) {
	var held time.Duration // for how long attempts have held time back
	for {
		c.mu.Lock()
		next := c.waiting.next()
		attempts := len(c.waiting.attempts)
		c.mu.Unlock()
		if next == jump || attempts == 0 {
			held = 0
		}
		var ticks <-chan time.Time
		switch next {
		case ping:
			c.guest.send(frame{Op: "ping"})
		case holdForAttempts:
			ticks = c.ticks
		case jump:
			select {
			case <-c.spokeIn:
			case <-time.After(lookInterval):
			}
			select {
			case f := <-c.fromGuest:
				c.deliver(toHost, f)
			default:
			}
			continue
		}
		select {
		case f := <-c.fromGuest:
			c.deliver(toHost, f)
		case <-c.spokeOut:
		case <-ticks:
			if held += realStep; held > attemptPatience {
				select {
				case <-c.spokeIn:
				case <-time.After(realStep):
				}
			}
		}
	}
}

func (c *testClock) deliver(toHost *bufio.Writer, f frame) {
	c.mu.Lock()
	c.waiting.guestSaid(f)
	c.mu.Unlock()
	if f.Op == "pong" {
		return
	}
	err := writeFrame(toHost, &f)
	if err == nil {
		err = toHost.Flush()
	}
	if err != nil {
		c.guest.lose(err)
	}
}
