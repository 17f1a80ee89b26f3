package leader

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/partition"
)

// Each activity of an instance with a stream writes the items "INPUT/0" to "INPUT/3", followed by its fence. If the
// stream keeps at heartbeats, an attempt goes on from its progress.

const (
	exactItems    = 4
	streamPromise = "a stream has what was published and what has succeeded"
)

// exactStream is the stream of one instance, with its readers.
type exactStream struct {
	keeps   bool
	inputs  []string // of the activities that must succeed
	readers []*exactReader
}

// stream lets the activities of the client's instance write, starts it, and lets readers follow it to its end.
func (c *exactClient) stream(program string, keeps bool, inputs ...string) *exactClient {
	st := &exactStream{keeps: keeps, inputs: inputs}
	c.w.ledger.streams[history.InstanceID(c.id)] = st
	return c.start(c.id, "loud:"+program).then("reads its stream", func() {
		for _, final := range []bool{false, true} {
			r := &exactReader{w: c.w, name: fmt.Sprint(c.id, " final=", final), req: api.StreamRequest{Instance: ref(c.id), Stream: "s", FinalOnly: final}}
			st.readers = append(st.readers, r)
			r.poll(time.Millisecond)
		}
		c.next()
	})
}

// exactWriter is an attempt that writes.
type exactWriter struct {
	nodes     *exactNodes
	task      contract.ActivityTask
	keeps     bool
	from      int // the number of its first item
	items     []history.Payload
	keep      int
	confirmed int
}

// write runs an attempt that writes, and then calls done with what no leader has confirmed.
func (n *exactNodes) write(task contract.ActivityTask, st *exactStream, fails bool, done func(history.Written)) {
	x := &exactWriter{nodes: n, task: task, keeps: st.keeps, from: number0(string(task.Progress))}
	last := exactItems
	if fails {
		last = min(x.from+3, last)
	}
	var step func()
	step = func() {
		i, fence := x.from+len(x.items), task.Attempt.Fence
		if i == last || !slices.Contains(n.held, task.Attempt) {
			done(x.unconfirmed())
			return
		}
		x.items = append(x.items, fmt.Appendf(nil, "%s/%d<%d.%d>", task.Input, i, fence.Epoch, fence.N))
		if x.keeps && n.w.draw(task.Key, 2) == 0 {
			x.keep = len(x.items)
		}
		x.send()
		n.w.after(4*n.w.delay(task.Key), step)
	}
	step()
}

func (x *exactWriter) unconfirmed() history.Written {
	w := history.Written{Streams: []history.StreamWrite{{Stream: "s", First: int64(x.confirmed), Items: slices.Clone(x.items[x.confirmed:]), Keep: int64(x.keep)}}}
	if x.keep > 0 {
		w.Progress = fmt.Append(nil, x.from+x.keep)
	}
	return w
}

// send does not wait for the answer before, so leaders get parts twice, and in any order.
func (x *exactWriter) send() {
	w, id, written, sent := x.nodes.w, x.task.Attempt, x.unconfirmed(), len(x.items)
	w.transmit(x.task.Key, func() {
		tm := w.route(x.task.Key, id.Partition)
		tm.WriteStreams([]contract.Writes{{Attempt: id, Written: written}}, func(verdicts []contract.WriteVerdict, err error) {
			w.note("write", "%s to %s: %v %v", tm.name, describeAttempt(id), verdicts, err)
			if err == nil && verdicts[0] == contract.WriteStored {
				w.transmit(x.task.Key, func() { x.confirmed = max(x.confirmed, sent) })
			}
		})
	})
}

// exactReader follows a stream through any leader, and applies its retractions.
type exactReader struct {
	w     *world
	name  string
	req   api.StreamRequest
	items []history.StreamItem
	ended bool
}

func (r *exactReader) poll(pause time.Duration) {
	w := r.w
	tm := w.route(r.name, exactAddress(r.req.Instance.ID).Partition)
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	if r.req.Wait = r.req.Epoch == tm.log.epoch; r.req.Wait {
		cancel() // it takes the way of a call that waits, but nothing may block here
	}
	page, err := tm.ReadStream(ctx, r.req)
	if !errors.Is(err, api.ErrNotLeading) && !errors.Is(err, context.Canceled) {
		w.require(err == nil, streamPromise, "%s: %v", r.name, err)
		w.note("read", "%s from %s:%s", r.name, tm.name, describePage(page))
		r.req.After, r.req.Epoch, r.req.Run, r.ended = page.Next, page.Epoch, page.Run, page.Ended
	}
	for _, item := range page.Items {
		if pause = time.Millisecond; !item.Retract {
			r.items = append(r.items, item)
			continue
		}
		w.note("retraction", "%s", r.name)
		w.require(!r.req.FinalOnly, streamPromise, "%s got a retraction", r.name)
		r.items = slices.DeleteFunc(r.items, func(x history.StreamItem) bool { return x.Task == item.Task && x.Index >= item.Index })
	}
	if !r.ended {
		w.after(pause+w.delay(r.name), func() { r.poll(pause * 3 / 2) })
	}
}

// checkStream requires that all readers have the same items, and that these are the right ones.
func (w *world) checkStream(id history.InstanceID, st *exactStream) {
	late, err := partition.ReadStream(w.state(), exactAddress(id), "s", "", false)
	w.must(err)
	all := describePage(api.StreamPage{Items: late.Items})
	for _, r := range st.readers {
		got := describePage(api.StreamPage{Items: r.items})
		w.require(r.ended && got == all, streamPromise, "%s has%s (ended: %t), a late reader has%s", r.name, got, r.ended, all)
	}
	byInput, published := map[string][]string{}, int64(0)
	for _, item := range late.Items {
		if item.Task == 0 {
			w.require(string(item.Value) == fmt.Sprint("p", published), streamPromise, "%s has%s", id, all)
			published++
			continue
		}
		input, rest, _ := strings.Cut(string(item.Value), "/")
		byInput[input] = append(byInput[input], rest)
	}
	w.require(published == w.record(exactAddress(id)).Episodes && len(byInput) == len(st.inputs), streamPromise, "%s has%s", id, all)
	for _, input := range st.inputs {
		result := w.ledger.results[resultKey(id, input)]
		w.require(len(byInput[input]) == exactItems, streamPromise, "%s has%s", id, all)
		for i, rest := range byInput[input] {
			number, fence := rest[:1], rest[1:]
			w.require(number == fmt.Sprint(i) && (st.keeps || input+fence == result), streamPromise, "%s has%s; the result is %s", id, all, result)
		}
	}
}

// forgetRetractions lets a new leader take all items of a writer for final. The rows stay consistent, so only the
// check of the promise can find that.
func forgetRetractions(_ *world, key, value []byte) []byte {
	if tableOfKey(key) != partition.TableStreamWriters {
		return value
	}
	value = slices.Clone(value)
	counts := value[len(value)-3:] // stored, final, open: one byte each
	counts[1] = counts[0]
	return value
}
