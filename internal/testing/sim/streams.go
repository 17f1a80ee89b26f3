//go:build long

package sim

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	reprise "github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
)

// chats are the chats of a workload. Their readers outlast the faults.
type chats struct {
	transcript *transcript
	reads      context.Context // ends all readers
	endReads   context.CancelFunc
	readers    sync.WaitGroup

	started []startedChat // guarded by workload.mu

	// What the checker has compared: words, words that readers had to forget, and words of attempts that did not succeed.
	words, retracted, resumed int
}

// startedChat is a chat whose start was acknowledged.
type startedChat struct {
	ref     api.InstanceRef
	readers []*reading
}

// startChats starts chats until ctx ends, and interferes with some.
func (c *client) startChats(ctx context.Context) {
	for pause(ctx, time.Duration(c.rng.IntN(12000))*time.Millisecond) {
		ref, ok := c.startChat(10 * time.Second)
		if ok && c.rng.IntN(2) == 0 && pause(ctx, time.Duration(c.rng.IntN(3000))*time.Millisecond) {
			c.interfere(ctx, ref)
		}
	}
}

// startChat starts a chat and its readers. turn is the timeout of their requests.
func (c *client) startChat(turn time.Duration) (api.InstanceRef, bool) {
	ref, ok := c.startIn("sim", "chat-", chatter.Name(), chat{Seed: 1 + c.rng.Uint64()>>12})
	if !ok {
		return ref, false
	}
	s := startedChat{ref: ref}
	kinds := []readerKind{slowReader, finalReader, clientReader}
	for _, stream := range []reprise.Stream[word]{plainWords, keptWords} {
		s.readers = append(s.readers, &reading{kind: liveReader, stream: stream}, &reading{kind: kinds[c.rng.IntN(len(kinds))], stream: stream})
	}
	for _, r := range s.readers {
		reader := &client{workload: c.workload, rng: rand.New(rand.NewPCG(c.rng.Uint64(), 0)), patience: turn, turn: turn}
		c.chats.readers.Go(func() {
			if reader.read(c.chats.reads, ref, r); r.err != nil { // at once, so that the run ends early
				c.complain("G39: %s: %v: %v", ref.ID, r, r.err)
			}
		})
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.chats.started = append(c.chats.started, s)
	return ref, true
}

// interfere does to a chat what an operator can do. Each outcome is allowed.
func (c *client) interfere(ctx context.Context, ref api.InstanceRef) {
	who, n := c.identity(), c.rng.IntN(4)
	activity := api.PendingActivity{Instance: ref, TaskID: c.rng.Int32N(3)}
	_, _ = c.byHand(&who, func(ctx context.Context, node caller) error {
		switch n {
		case 0:
			return node.Terminate(ctx, api.TerminateRequest{Instance: ref, Identity: who})
		case 1:
			return node.Cancel(ctx, api.CancelRequest{Instance: ref, Identity: who})
		case 2:
			return node.Resolve(ctx, api.ResolveRequest{Activity: activity, Result: history.Payload(`{"Attempt":0}`), Identity: who})
		default:
			return node.Suspend(ctx, api.SuspendRequest{Instance: ref, Identity: who})
		}
	})
	if n == 3 { // outcomes wait in its inbox meanwhile
		pause(ctx, time.Duration(c.rng.IntN(3000))*time.Millisecond)
		c.resumeChat(ref)
	}
}

// resumeChat resumes a chat if it is suspended. If that fails, the checker calls it again.
func (c *client) resumeChat(ref api.InstanceRef) {
	req := api.ResumeRequest{Instance: ref, Identity: c.identity()}
	_, _ = c.byHand(&req.Identity, func(ctx context.Context, node caller) error { return node.Resume(ctx, req) })
}

// stopReaders waits until all readers have ended, and ends those that take longer than grace.
func (c *chats) stopReaders(grace time.Duration) {
	defer time.AfterFunc(grace, c.endReads).Stop()
	c.readers.Wait()
}

// checkStreams checks the streams of all chats (G39). Two more chats run without faults. The requests of their
// readers do not time out, so a leader must wake them for each item and for the end.
func (l *workload) checkStreams() {
	c := l.client(879, uint64(len(l.acked)))
	c.serial = int(l.began.Unix()) // a restored cluster shares the transcript, so its chats need other IDs
	for _, s := range l.chats.started {
		c.resumeChat(s.ref)
	}
	for range 2 {
		if ref, ok := c.startChat(2 * healTime); !ok {
			l.complain("G1: after all faults, %s cannot be started", ref.ID)
		}
	}
	l.chats.stopReaders(healTime)
	for _, s := range l.chats.started {
		if l.enough() {
			return
		}
		if err := c.checkChat(s); err != nil {
			l.complain("G39: %s: %v", s.ref.ID, err)
		}
	}
	if l.chats.words == 0 && !l.enough() {
		l.complain("G39: no item of a stream was checked")
	}
}

// checkChat compares all readers of a chat with one that begins now, and that one with what the chat has done.
func (c *client) checkChat(s startedChat) error {
	did, err := c.recordOf(s.ref)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), healTime)
	defer cancel()
	plain, kept := &reading{kind: lateReader, stream: plainWords}, &reading{kind: lateReader, stream: keptWords}
	c.read(ctx, s.ref, plain)
	c.read(ctx, s.ref, kept)
	for _, r := range append([]*reading{plain, kept}, s.readers...) {
		late := plain
		if r.stream.Name() == keptWords.Name() {
			late = kept
		}
		switch {
		case r.err != nil:
			return fmt.Errorf("%v: %w", r, r.err)
		case !r.ended:
			return fmt.Errorf("%v did not end with the instance; it has %v", r, r.words())
		case !slices.Equal(r.held, late.held):
			return fmt.Errorf("%v has %v, but %v has %v", r, r.held, late, late.held)
		}
		c.chats.words += len(r.held)
		c.chats.retracted += r.retracted
	}
	resumed, err := c.chats.transcript.compare(s.ref.ID, did, plain.words(), kept.words(), len(s.readers) > 0)
	if err != nil {
		return fmt.Errorf("%w; the streams have %v and %v", err, plain.words(), kept.words())
	}
	c.chats.resumed += resumed
	return nil
}

// recordOf waits for the end of a chat, and returns what its history and its status say of all its executions.
// Replies is complete for the parts from Round on. Of earlier rounds, it has those that the code has waited for.
func (c *client) recordOf(ref api.InstanceRef) (did chat, err error) {
	got, err := c.awaitEnd(ref)
	if err != nil || got.Status == history.Failed {
		return did, fmt.Errorf("it is %v; %v, failure %+v, parked %q, waits for %q", got.Status, err, got.Failure, got.Parked, got.Waiting)
	}
	events, err := c.history(ref, got.Execution)
	did.Replies, did.unclear = map[int]reply{}, map[int]bool{}
	arrived := map[int32]int{} // the parts whose results the present episode has, by task
	for _, e := range events {
		var result history.Payload
		switch b := e.Body.(type) {
		case *history.ExecutionStarted:
			err = errors.Join(err, json.Unmarshal(b.Input, &did))
		case *history.TaskScheduled:
			var p part
			if json.Unmarshal(b.Input, &p) != nil || p.Notes != notes(p.NotesSeed, p.Published) {
				return did, fmt.Errorf("the history has a damaged input of task %d", e.ID)
			}
		case *history.TaskCompleted:
			result = b.Result
		case history.OrchestratorStarted:
			clear(arrived)
		case *history.TaskCanceled:
			if number, ok := arrived[b.TaskID]; ok {
				did.Replies[number] = reply{}
			}
		case *history.LocalTaskRun:
			result = b.Result
		}
		if result != nil {
			var r reply
			if err = errors.Join(err, json.Unmarshal(result, &r)); r.Attempt != 0 {
				did.Replies[r.Part] = r
				if id, ok := history.OutcomeOf(e.Body); ok {
					arrived[id] = r.Part
				}
			}
		}
	}
	for _, number := range arrived { // the code may have ended before
		did.unclear[number] = true
	}
	if got.CustomStatus != nil {
		err = errors.Join(err, json.Unmarshal(got.CustomStatus, &did.Published))
	}
	return did, err
}

// compare checks that the streams of a chat have exactly what it has published and what its successful attempts have
// written, in the order of cause and effect. [reading.take] has already found gaps and doubles. complete is false
// after a restore, which undoes progress that attempts have seen. compare returns how many words were kept at heartbeats.
func (t *transcript) compare(id history.InstanceID, did chat, plain, kept []word, complete bool) (resumed int, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if number, ok := t.damaged[id]; ok {
		return 0, fmt.Errorf("an attempt of part %d got a damaged input", number)
	}
	found := map[int]reply{} // what the streams have of each part
	published, answered := 0, map[int]bool{}
	for _, w := range plain {
		r, s := found[w.Part], t.parts[id][w.Part]
		switch {
		case w.Part == 0:
			published++
			answered[w.Attempt] = true
			continue
		case s == nil, r.Plain > 0 && r.Attempt != w.Attempt:
			return 0, fmt.Errorf("%+v is of another attempt", w)
		case published < s.published, answered[w.Attempt]:
			return 0, fmt.Errorf("%+v is not between what was published before and after its activity", w)
		}
		found[w.Part] = reply{Attempt: w.Attempt, Plain: r.Plain + 1}
	}
	if published != did.Published {
		return 0, fmt.Errorf("%d words were published, but the stream has %d", did.Published, published)
	}
	for _, w := range kept {
		r := found[w.Part]
		if r.Kept = append(r.Kept, w.Attempt); t.parts[id][w.Part] == nil {
			return 0, fmt.Errorf("nobody has written %+v", w)
		}
		if found[w.Part] = r; w.Attempt != r.Attempt {
			resumed++
		}
	}
	for _, number := range slices.Sorted(maps.Keys(t.parts[id])) {
		s, got := t.parts[id][number], found[number]
		want, known := did.Replies[number]
		failed := got.Plain == 0 && (got.Kept == nil || slices.ContainsFunc(s.beats, func(beat []int) bool { return slices.Equal(beat, got.Kept) }))
		if failed && did.unclear[number] && !answered[want.Attempt] {
			want = reply{}
		}
		switch {
		case want.Attempt != 0 && !got.sameWords(want):
			return 0, fmt.Errorf("part %d has succeeded with %+v", number, want)
		case complete && len(got.Kept) < len(s.given):
			return 0, fmt.Errorf("part %d has lost words of the saved progress %v", number, s.given)
		case want.Attempt != 0, failed:
		case known, number/100 >= did.Round, !slices.ContainsFunc(s.replies, got.sameWords):
			return 0, fmt.Errorf("part %d has no recorded success, but the words %+v", number, got)
		}
	}
	return resumed, nil
}

// sameWords reports whether two replies stand for the same words.
func (r reply) sameWords(other reply) bool {
	return r.Plain == other.Plain && (r.Plain == 0 || r.Attempt == other.Attempt) && slices.Equal(r.Kept, other.Kept)
}
