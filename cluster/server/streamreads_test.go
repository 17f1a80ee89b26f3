//go:build long

package server

import (
	"context"
	"errors"
	"strconv"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/memory"
)

// tape is a node with one instance, whose stream gets an item after each pause. A cursor is a count of items.
type tape struct {
	*member
	budget memory.Budget
	items  int
	value  history.Payload
	began  time.Time
	pause  time.Duration

	replaced atomic.Bool
	pages    atomic.Int64
}

func newTape(items, itemBytes int, pause time.Duration) *tape {
	return &tape{
		member: newMember("ours", "unreachable:4001"), budget: memory.Divide(512 << 20),
		items: items, value: make(history.Payload, itemBytes), began: time.Now(), pause: pause,
	}
}

func (b *tape) MemoryBudget() memory.Budget { return b.budget }

func (b *tape) Streams(context.Context, api.StreamsRequest) ([]history.StreamInfo, error) {
	return nil, nil
}

func (b *tape) ReadStream(ctx context.Context, r api.StreamRequest) (api.StreamPage, error) {
	b.pages.Add(1)
	page := api.StreamPage{Next: r.After, Run: "first"}
	if b.replaced.Load() {
		page.Run = "second"
	}
	if r.Run != "" && r.Run != page.Run {
		return api.StreamPage{}, api.ErrReplaced
	}
	at, _ := strconv.Atoi(string(r.After)) // the empty cursor is 0
	due := func() time.Duration { return time.Until(b.began.Add(time.Duration(at+1) * b.pause)) }
	if r.Wait {
		select {
		case <-time.After(due()):
		case <-ctx.Done():
			return api.StreamPage{}, ctx.Err()
		}
	}
	for ; at < b.items && due() <= 0 && len(page.Items) < 50; at++ {
		page.Next = history.StreamCursor(strconv.Itoa(at + 1))
		page.Items = append(page.Items, history.StreamItem{Cursor: page.Next, Index: int64(at), Value: b.value})
	}
	page.More, page.Ended = len(page.Items) == 50, at == b.items
	return page, nil
}

// readsAll checks that a client gets each item once. It calls each after every item, if that is set.
func (b *tape) readsAll(t *testing.T, c *client.Client, each func(), opts ...client.ReadOption) {
	t.Helper()
	n := 0
	for it, err := range c.ReadStream(t.Context(), "i", "s", opts...) {
		if err != nil || it.Index != int64(n) || len(it.Value) != len(b.value) || it.Value == nil {
			t.Errorf("item %d has index %d and %d bytes: %v", n, it.Index, len(it.Value), err)
			return
		}
		if n++; each != nil {
			each()
		}
	}
	if n != b.items {
		t.Errorf("got %d items of %d", n, b.items)
	}
}

// stall begins reads that nobody receives from, with the smallest window that gRPC has.
func (n *network) stall(address string, reads int) (all []grpc.ServerStreamingClient[reprisev1.ReadStreamResponse]) {
	conn, err := grpc.NewClient("passthrough:///"+address, grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithContextDialer(n.dial), grpc.WithStaticStreamWindowSize(64<<10))
	if err != nil {
		n.t.Fatal(err)
	}
	n.t.Cleanup(func() { _ = conn.Close() })
	for range reads {
		call, err := reprisev1.NewStreamServiceClient(conn).ReadStream(n.t.Context(), &reprisev1.ReadStreamRequest{InstanceId: "i", Stream: "s"})
		if err != nil {
			n.t.Fatal(err)
		}
		all = append(all, call)
		synctest.Wait()
	}
	return all
}

func TestPortionsOfAStream(t *testing.T) {
	for bytes, items := range map[int]int{0: 5000, 1000: 500, 5000: 120, portionBytes - 50: 7, history.MaxStreamItemBytes: 7} {
		inNetwork(t, func(t *testing.T, n *network) {
			b := newTape(items, bytes, 0)
			n.serveWith(firstAddr, b, b.member, Config{})
			calls := 0
			c := n.client(firstAddr, client.WithInterceptor(func(next client.Handler) client.Handler {
				return func(ctx context.Context, call *client.Call) error { calls++; return next(ctx, call) }
			}))
			b.readsAll(t, c, nil)
			b.readsAll(t, c, nil, client.NoWait())
			if calls != 2 {
				t.Errorf("an interceptor saw two reads as %d calls", calls)
			}
		})
	}
}

func TestStalledReadersLeaveNothingInTheNode(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *network) {
		const readers = 2000
		b := newTape(1<<20, 1000, 0)
		h := n.serveWith(firstAddr, b, b.member, Config{})
		n.stall(firstAddr, readers)
		if pages := b.pages.Load(); pages != 2*readers {
			t.Errorf("%d readers took %d pages; a portion ends in the second", readers, pages)
		}
		if calls, answers := b.budget.Calls.Used(), b.budget.Answers.Used(); calls != 0 || answers != 0 {
			t.Errorf("calls hold %d bytes, and answers %d", calls, answers)
		}
		patience, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if h.server.Stop(patience); patience.Err() != nil {
			t.Error("gRPC still had something to send")
		}
	})
}

// An item that is larger than the reader's window stays in the node, so such items have a bound together.
func TestStalledReadersOfLargeItems(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *network) {
		b := newTape(100, history.MaxStreamItemBytes, 0)
		n.serveWith(firstAddr, b, b.member, Config{})
		all := n.stall(firstAddr, 200)
		if answers := b.budget.Answers; answers.Used() == 0 || answers.Full() {
			t.Errorf("answers hold %d bytes of %d", answers.Used(), answers.Size())
		}
		if _, err := all[len(all)-1].Recv(); status.Code(err) != codes.ResourceExhausted {
			t.Errorf("the last reader got %v", err)
		}
		time.AfterFunc(time.Minute, func() {
			for _, call := range all {
				_, _ = call.Recv() // some were refused
			}
		})
		b.readsAll(t, n.client(firstAddr), nil) // it waits for room
	})
}

func TestSlowLoopHoldsOnePortion(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *network) {
		b := newTape(500, 1000, 0)
		n.serveWith(firstAddr, b, b.member, Config{})
		got := int64(0)
		b.readsAll(t, n.client(firstAddr), func() {
			time.Sleep(time.Minute) // simulated; longer than the client's patience
			if got++; b.pages.Load() > 2*(got/50+1) || b.budget.Calls.Used() != 0 {
				t.Fatalf("at item %d, the node has read %d pages, and holds %d bytes", got, b.pages.Load(), b.budget.Calls.Used())
			}
		})
	})
}

func TestWaitingReadersAreBounded(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *network) {
		b := newTape(1, 10, time.Minute)
		b.budget = memory.Divide(memory.Minimum)
		n.serveWith(firstAddr, b, b.member, Config{})
		all := n.stall(firstAddr, 1000)
		if _, err := all[len(all)-1].Recv(); status.Code(err) != codes.ResourceExhausted {
			t.Errorf("the last reader got %v", err)
		}
		c := n.client(firstAddr)
		n.raise(c, 1)
		b.readsAll(t, c, nil) // it waits for room
	})
}

func TestReadOutlastsProxyTimeout(t *testing.T) {
	for timeout, pause := range map[time.Duration]time.Duration{500 * time.Millisecond: 20 * time.Second, 30 * time.Second: 15 * time.Minute} {
		inNetwork(t, func(t *testing.T, n *network) {
			b := newTape(3, 10, pause)
			n.serveWith(firstAddr, b, b.member, Config{})
			n.proxy(timeout, toFirst)
			b.readsAll(t, n.client(tunnel), nil)
		})
	}
}

// The reader has no cursor yet that could tell the two instances apart.
func TestReaderOfAnEmptyStreamStaysWithItsRun(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *network) {
		b := newTape(1, 10, time.Hour)
		h := n.serveWith(firstAddr, b, b.member, Config{})
		time.AfterFunc(time.Minute, func() {
			patience, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			if h.server.Stop(patience); patience.Err() != nil {
				t.Error("a reader delays the stop")
			}
			b.replaced.Store(true)
			n.serveWith(firstAddr, b, b.member, Config{})
		})
		if err := firstError(t, n.client(firstAddr), "s"); !errors.Is(err, client.ErrReplaced) {
			t.Errorf("got %v", err)
		}
	})
}

func firstError(t *testing.T, c *client.Client, stream string) error {
	for _, err := range client.Read(t.Context(), c, "i", reprise.NewStream[int](stream)) {
		if err != nil {
			return err
		}
	}
	return nil
}

func TestReadsThatFail(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *network) {
		b := newTape(3, 10, 0)
		n.serveWith(firstAddr, b, b.member, Config{})
		c := n.client(firstAddr)
		for _, name := range []string{"", "a\x00b", "\xff", string(make([]byte, 5000))} {
			if err := firstError(t, c, name); !errors.Is(err, client.ErrInvalid) {
				t.Errorf("stream %.20q: %v", name, err)
			}
		}
		var cursors []client.Cursor
		for it, err := range client.Read(t.Context(), c, "i", reprise.NewStream[int]("s"), client.After("1")) {
			if bad, ok := errors.AsType[*reprise.PayloadError](err); !ok || bad.What != `item of stream "s" of "i"` {
				t.Errorf("an item that is no number: %v", err)
			}
			cursors = append(cursors, it.Cursor)
		}
		if len(cursors) != 1 || cursors[0] != "2" {
			t.Errorf("the errors came with the cursors %q", cursors)
		}
	})
}
