package client

import (
	"cmp"
	"context"
	"errors"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/api/reprisev1"
)

const refusalText = `start "other": partition is overloaded: turns of "o" wait; nothing was done; try again in 200ms`

// startAnswered makes a start whose attempts reach a node that refuses them, unless takes returns true.
func startAnswered(ctx context.Context, c *Client, name string, takes func() bool) error {
	what := c.changes("i", "start", "start %q", "i")
	what.info.Name = name
	return c.do(ctx, what, func(_ context.Context, _ *grpc.ClientConn, opts ...grpc.CallOption) error {
		if takes() {
			return nil
		}
		return unpackAnswer(&reprisev1.StreamedAnswer{
			Code: uint32(codes.ResourceExhausted), Body: []byte(refusalText),
			Trailer: map[string]string{"reprise-error": "overloaded", "reprise-retry-after": "200ms"},
		}, &peer.Peer{Addr: &net.TCPAddr{}}, nil, opts)
	})
}

func takesNone() bool { return false }

func TestOverloadSaysNothingWasDoneOnlyIfThatIsSure(t *testing.T) {
	refused := said{codes.ResourceExhausted, metadata.Pairs("reprise-error", "overloaded", "reprise-retry-after", "1m")}
	for name, c := range map[string]struct {
		says []said
		sure bool
	}{
		"at once":                 {[]said{refused}, true},
		"after a lost leader":     {[]said{{codes.Unavailable, metadata.Pairs("reprise-error", "not-leading")}, refused}, false},
		"after a lost answer":     {[]said{{codes.Unavailable, nil}, refused}, false},
		"after an unsure refusal": {[]said{{codes.ResourceExhausted, metadata.Pairs("reprise-error", "overloaded")}, refused}, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			_, err := connect(t, []*fakeNode{{says: c.says, start: works}}).Start(t.Context(), "o", nil)
			overload, typed := errors.AsType[*OverloadedError](err)
			if !errors.Is(err, ErrUnavailable) || errors.Is(err, ErrRefused) || typed && overload.RetryAfter != time.Minute {
				t.Fatalf("%s: %v", name, err)
			}
			if typed != c.sure || errors.Is(err, ErrOverloaded) != c.sure || strings.Contains(err.Error(), "nothing was done") != c.sure {
				t.Errorf("%s: %v", name, err)
			}
		})
	}
}

// The times are those of the bubble.
func TestHowLongARefusedCallWaits(t *testing.T) {
	for name, c := range map[string]struct {
		opts           []Option
		deadline, want time.Duration
	}{
		"no deadline":       {nil, 0, 10 * time.Second},
		"a near deadline":   {nil, time.Second, time.Second},
		"a far deadline":    {nil, time.Minute, time.Minute},
		"with patience":     {[]Option{WithPatience(2 * time.Second)}, time.Minute, 2 * time.Second},
		"with a limit":      {[]Option{WithPatience(2 * time.Second), WithOverloadWait(time.Minute)}, 0, time.Minute},
		"before that limit": {[]Option{WithOverloadWait(time.Minute)}, time.Second, time.Second},
		"not at all":        {[]Option{WithOverloadWait(0)}, time.Minute, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, began := t.Context(), time.Now()
			if c.deadline > 0 {
				var cancel context.CancelFunc
				ctx, cancel = context.WithTimeout(ctx, c.deadline)
				defer cancel()
			}
			err := startAnswered(ctx, connect(t, []*fakeNode{{}}, c.opts...), "o", takesNone)
			const text = `the cluster is overloaded (turns of "o" wait); nothing was done; try again in 200ms`
			if time.Since(began) != c.want || !errors.Is(err, ErrOverloaded) || !strings.HasSuffix(err.Error(), text) ||
				errors.Is(err, context.DeadlineExceeded) != (c.want == c.deadline) {
				t.Errorf("%s: after %v: %v", name, time.Since(began), err)
			}
		})
	}
}

func TestWaitingCallsAreNoStorm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const calls = 3000
		c := connect(t, []*fakeNode{{}})
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		var attempts atomic.Int64
		var over atomic.Bool
		var all sync.WaitGroup
		for range calls {
			all.Go(func() {
				if err := startAnswered(ctx, c, "o", func() bool { attempts.Add(1); return over.Load() }); err != nil {
					t.Error(err)
				}
			})
		}
		synctest.Wait()
		attempts.Store(0)
		time.Sleep(20 * time.Second)
		if n := attempts.Load(); n == 0 || n > 100 {
			t.Errorf("%d attempts in 20 s, want at most one for each 200 ms", n)
		}

		began, takesAll := time.Now(), func() bool { return true }
		err := errors.Join(startAnswered(ctx, c, "another", takesAll), startAnswered(ctx, c.InTaskHub("another"), "o", takesAll))
		if err != nil || time.Since(began) > 0 {
			t.Errorf("other calls waited for %v: %v", time.Since(began), err)
		}

		over.Store(true)
		all.Wait()
		if took := time.Since(began); took > 5*time.Second {
			t.Errorf("the calls went on for %v after the overload", took)
		}
		time.Sleep(2 * throttleLinger) // simulated; the idle throttle expires
		if n := c.nodes.throttles.count.Load(); n != 0 {
			t.Errorf("%d throttles are left", n)
		}
	})
}

// Calls come ten times as fast as the node takes them. It must stay busy, and most calls that it takes must
// have time left for their result.
func TestLastingOverloadKeepsTheNodeBusy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const each, length, deadline = 20 * time.Millisecond, 20 * time.Second, 2 * time.Second
		c := connect(t, []*fakeNode{{}})
		var mu sync.Mutex // guards the variables below
		var busyUntil time.Time
		var taken, late, refused int
		var all sync.WaitGroup
		for range 10 * length / each {
			time.Sleep(each / 10)
			all.Go(func() {
				began := time.Now()
				ctx, cancel := context.WithTimeout(t.Context(), deadline)
				defer cancel()
				err := startAnswered(ctx, c, "o", func() bool {
					mu.Lock()
					defer mu.Unlock()
					backlog := max(time.Until(busyUntil), 0)
					if backlog > 300*time.Millisecond {
						refused++
						return false
					}
					busyUntil = time.Now().Add(backlog + each)
					if taken++; time.Since(began) > deadline/2 {
						late++
					}
					return true
				})
				if err != nil && !errors.Is(err, ErrOverloaded) {
					t.Error(err)
				}
			})
		}
		all.Wait()
		if capacity := int(length / each); taken < capacity*9/10 || late > taken/10 || refused > taken/4 {
			t.Errorf("of a capacity of %d, %d were taken, %d of them late, with %d refusals", capacity, taken, late, refused)
		}
	})
}

// A node may have no room for more waits. That says nothing about the start before the wait.
func TestRefusedWaitClaimsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := &fakeNode{wait: func(ctx context.Context) (*durabletask.OrchestrationState, error) {
			err := grpc.SetTrailer(ctx, metadata.Pairs("reprise-error", "overloaded", "reprise-retry-after", "1s"))
			return nil, cmp.Or(err, status.Error(codes.ResourceExhausted, refusalText))
		}}
		_, err := connect(t, []*fakeNode{n}, WithOverloadWait(10*time.Second)).Wait(t.Context(), "i")
		if !errors.Is(err, ErrUnavailable) || errors.Is(err, ErrOverloaded) || strings.Contains(err.Error(), "nothing was done") {
			t.Error(err)
		}
		if calls := len(n.calls()); calls < 2 || calls > 10 {
			t.Errorf("%d attempts, want about one a second", calls)
		}
	})
}

func TestCloseEndsTheWaitAtAThrottle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := connect(t, []*fakeNode{{}})
		time.AfterFunc(time.Second, func() { _ = c.Close() })
		if err := startAnswered(t.Context(), c, "o", takesNone); !errors.Is(err, ErrClosed) {
			t.Error(err)
		}
	})
}

func TestRefusedWaitOutlastsThePatience(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		room := time.Now().Add(time.Minute)
		n := &fakeNode{wait: func(ctx context.Context) (*durabletask.OrchestrationState, error) {
			if time.Now().After(room) {
				return &durabletask.OrchestrationState{InstanceId: "i"}, nil
			}
			err := grpc.SetTrailer(ctx, metadata.Pairs("reprise-error", "overloaded", "reprise-retry-after", "1s"))
			return nil, cmp.Or(err, status.Error(codes.ResourceExhausted, refusalText))
		}}
		if in, err := connect(t, []*fakeNode{n}, WithPatience(time.Second)).Wait(t.Context(), "i"); err != nil || in.ID != "i" {
			t.Errorf("%+v, %v", in, err)
		}
	})
}

func TestScheduledStartPassesTheGateOfOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		refused := said{codes.ResourceExhausted, metadata.Pairs("reprise-error", "overloaded", "reprise-retry-after", "1m")}
		c := connect(t, []*fakeNode{{says: []said{refused}, start: works}}, WithOverloadWait(0))
		if _, err := c.Start(t.Context(), "o", nil, WithID("i")); !errors.Is(err, ErrOverloaded) {
			t.Fatal(err)
		}
		if _, err := c.Start(t.Context(), "o", nil, WithID("i"), WithStartAt(time.Now().Add(time.Minute))); err != nil {
			t.Error(err)
		}
	})
}

func TestOverloadReasonComesFromTheTrailer(t *testing.T) {
	for want, trailer := range map[string]metadata.MD{"café is busy": metadata.Pairs("reprise-overload-bin", "café is busy"), `turns of "o" wait`: nil} {
		if got := newRefusal(&api.Error{Message: refusalText}, trailer); got.reason != want {
			t.Errorf("got %q, want %q", got.reason, want)
		}
	}
}
