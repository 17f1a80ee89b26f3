//go:build long

package sim

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"time"

	reprise "github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	goclient "github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
)

// readerKind says how a stream is read. Each request goes to a random node.
type readerKind string

const (
	liveReader   readerKind = "live"
	slowReader   readerKind = "slow"       // pauses, and goes on from the cursor of an item in the middle of a page
	finalReader  readerKind = "final-only" // as slow, but only final items
	clientReader readerKind = "client"     // package client; begins again from its cursor now and then
	lateReader   readerKind = "late"       // begins after the end
)

// reading is what one reader has of a stream.
type reading struct {
	kind   readerKind
	stream reprise.Stream[word]

	held      []heldWord
	retracted int // words that it has held
	cursor    history.StreamCursor
	ended     bool
	err       error // what it must never see; it then reads no more
}

type heldWord struct {
	word
	task, index int64
}

func (r *reading) String() string {
	return fmt.Sprintf("the %s reader of stream %q", r.kind, r.stream.Name())
}

func (r *reading) words() (all []word) {
	for _, h := range r.held {
		all = append(all, h.word)
	}
	return all
}

// take applies an item. Also while a chat runs, the words of a part have no gap and no double. So the words of an
// attempt must be retracted before those of the next one come.
func (r *reading) take(it goclient.Item[word]) {
	r.cursor = it.Cursor
	if it.Retract {
		if r.kind == finalReader {
			r.err = fmt.Errorf("got a retraction of task %d after %v", it.Task, r.words())
		}
		before := len(r.held)
		r.held = slices.DeleteFunc(r.held, func(h heldWord) bool { return h.task == it.Task && h.index >= it.Index })
		r.retracted += before - len(r.held)
		return
	}
	ofPart, ofTask := 0, int64(0)
	for _, h := range r.held {
		if h.Part == it.Value.Part {
			ofPart++
		}
		if h.task == it.Task {
			ofTask++
		}
	}
	if it.Value.N != ofPart || it.Index != ofTask {
		r.err = fmt.Errorf("got %+v with index %d of task %d after %v", it.Value, it.Index, it.Task, r.words())
	}
	r.held = append(r.held, heldWord{it.Value, it.Task, it.Index})
}

// streamCaller has the method of a node that reads a stream.
type streamCaller interface {
	ReadStream(context.Context, api.StreamRequest) (api.StreamPage, error)
}

// read reads until the stream or ctx ends.
func (c *client) read(ctx context.Context, ref api.InstanceRef, r *reading) {
	if r.kind == clientReader {
		c.readAsClient(ctx, ref, r)
		return
	}
	req := api.StreamRequest{Instance: ref, Stream: r.stream.Name(), FinalOnly: r.kind == finalReader, Wait: r.kind != lateReader}
	for !r.ended && r.err == nil && ctx.Err() == nil {
		var page api.StreamPage
		req.After = r.cursor
		err, _ := c.ask(nil, func(ctx context.Context, node caller) (err error) {
			if page, err = node.(streamCaller).ReadStream(ctx, req); errors.Is(err, api.ErrCursor) {
				r.err, err = err, nil
			}
			return err
		})
		if errors.Is(err, api.ErrNotFound) || errors.Is(err, api.ErrReplaced) {
			r.err = err
		}
		if err != nil || r.err != nil {
			pause(ctx, time.Second)
			continue
		}
		req.Epoch, req.Run = page.Epoch, page.Run
		if r.kind == slowReader || r.kind == finalReader {
			if n := 1 + c.rng.IntN(12); n <= len(page.Items) {
				page.Items, page.Next, page.Ended = page.Items[:n], page.Items[n-1].Cursor, false
				req.Epoch, req.Run = 0, ""
			}
			pause(ctx, time.Duration(c.rng.IntN(3000))*time.Millisecond)
		}
		r.takePage(page)
	}
}

func (r *reading) takePage(page api.StreamPage) {
	for _, raw := range page.Items {
		it := goclient.Item[word]{Cursor: raw.Cursor, Task: raw.Task, Index: raw.Index, Retract: raw.Retract}
		if !it.Retract {
			r.err = json.Unmarshal(raw.Value, &it.Value)
		}
		if r.err == nil {
			r.take(it)
		}
		if r.err != nil {
			return
		}
	}
	r.cursor, r.ended = page.Next, page.Ended
}

// readAsClient reads with package client, which reconnects by itself. Faults in a row can outlast its patience.
// Then the reader goes on from its cursor, and must still get all items.
func (c *client) readAsClient(ctx context.Context, ref api.InstanceRef, r *reading) {
	var mu sync.Mutex // guards dice
	dice := rand.New(rand.NewPCG(c.rng.Uint64(), 0))
	conn, err := goclient.Dial([]string{"cluster:4001"}, goclient.WithTaskHub(ref.Hub), goclient.WithGivenAddressesOnly(),
		goclient.WithDialer(func(ctx context.Context, _ string) (net.Conn, error) {
			mu.Lock()
			n := c.world.nodes[dice.IntN(len(c.world.nodes))]
			mu.Unlock()
			return c.world.dial(ctx, n)
		}))
	if err != nil {
		r.err = err
		return
	}
	defer func() { r.err = errors.Join(r.err, conn.Close()) }()
	for !r.ended && r.err == nil && pause(ctx, 500*time.Millisecond) {
		r.ended = true
		for it, err := range goclient.Read(ctx, conn, ref.ID, r.stream, goclient.After(r.cursor)) {
			if err == nil {
				r.take(it)
			} else if ctx.Err() == nil && !errors.Is(err, goclient.ErrUnavailable) {
				r.err = err
			}
			if err != nil || r.err != nil || c.rng.IntN(20) == 0 {
				r.ended = false
				break
			}
		}
	}
}
