package leader

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/partition"
)

// startWriters starts an instance with so many activities, and returns their attempts.
func (s *story) startWriters(id string, n int) (all []contract.AttemptID) {
	if _, err := s.leader.Start(s.t.Context(), api.StartRequest{Instance: ref(id), Name: fmt.Sprint("fan:", n), Execution: "x"}); err != nil {
		s.t.Fatal(err)
	}
	s.take()
	for _, task := range s.nodes.given {
		all = append(all, task.Attempt)
	}
	return all
}

func oneItem(stream string, bytes int) history.Written {
	return history.Written{Streams: []history.StreamWrite{{Stream: stream, Items: []history.Payload{make(history.Payload, bytes)}}}}
}

// While the log stalls, only so many writes wait. Afterwards a turn overtakes them.
func TestWritesAreBoundedAndStarveNoTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const writers, itemBytes = 100, 100 << 10
		s := newStory(t)
		defer s.close()
		s.limits.InFlight = 1
		s.lead()
		attempts := s.startWriters("a", writers)
		s.log.hold(true)
		stored, refused := 0, 0
		for _, id := range attempts {
			s.leader.WriteStreams([]contract.Writes{{Attempt: id, Written: oneItem("s", itemBytes)}}, func(verdicts []contract.WriteVerdict, err error) {
				if errors.Is(err, api.ErrOverloaded) {
					refused++
				} else if err == nil && verdicts[0] == contract.WriteStored {
					stored++
				}
			})
			synctest.Wait()
		}
		if taken := writers - refused; taken*itemBytes > maxWaitingWriteBytes+1<<20 || taken*itemBytes < maxWaitingWriteBytes {
			t.Errorf("the leader has taken %d writes", taken)
		}
		s.start(t, "b", "echo", func(string) string { return "" })
		for range 3 {
			synctest.Wait()
			s.log.commit(1)
		}
		if told := s.take(); !strings.Contains(told, "started b") || stored > 10 {
			t.Errorf("after %d writes: %s", stored, told)
		}
		s.log.hold(false)
		if s.take(); stored+refused != writers || s.leader.loop.streamWrites.bytes.Load() != 0 {
			t.Errorf("%d writes were stored and %d refused; %d bytes still count", stored, refused, s.leader.loop.streamWrites.bytes.Load())
		}
	})
}

// One entry closes all writers of an instance, so their number is bounded. A result never waits for that.
func TestOpenWritersFitIntoOneEntry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStory(t)
		defer s.close()
		s.maxEntry = 4 << 20 // what an entry has left beside the largest turn
		s.lead()
		id, most := strings.Repeat("i", history.MaxInstanceIDBytes), partition.MaxOpenWriters/history.MaxStreams
		var written history.Written
		for i := range history.MaxStreams {
			written.Streams = append(written.Streams, oneItem(fmt.Sprintf("%0*d", history.MaxQueueNameBytes, i), 1).Streams...)
		}
		var all []contract.Writes
		for _, attempt := range s.startWriters(id, most+2) {
			all = append(all, contract.Writes{Attempt: attempt, Written: written})
		}
		s.leader.WriteStreams(all, func(verdicts []contract.WriteVerdict, err error) {
			s.heard("%d %v", slices.Index(verdicts, contract.WriteAgain), err)
		})
		if told := s.take(); told != fmt.Sprintln(most) {
			t.Errorf("the first write that must wait is %s", told)
		}
		s.executor.slow["fan"] = make(chan struct{})
		s.leader.Complete(contract.ActivityResult{Attempt: all[most].Attempt, Written: written}, func(err error) { s.heard("result %v", err) })
		s.leader.Complete(contract.ActivityResult{Attempt: all[most+1].Attempt, Written: written, Pending: true}, func(err error) { s.heard("pending %t", errors.Is(err, api.ErrOverloaded)) })
		if told := s.take(); told != "pending true\nresult\n" {
			t.Errorf("got %s", told)
		}
		if _, err := s.leader.Terminate(t.Context(), api.TerminateRequest{Instance: ref(id)}); err != nil {
			t.Errorf("%v\n%s", err, s.take())
		}
		if violations := s.check(t); violations != "" {
			t.Error(violations)
		}
	})
}

func TestPublishedItemsCountInTheSizeOfATurn(t *testing.T) {
	item := history.Published{Stream: "s", Value: make(history.Payload, history.MaxStreamItemBytes)}
	for _, n := range []int{100, episodeBytes / history.MaxStreamItemBytes} {
		why := whyTooLarge(partition.NewAddress(7, "default", "a"), &partition.Record{}, history.Episode{Published: slices.Repeat([]history.Published{item}, n)}, history.MaxPayloadBytes)
		if (why != "") != (n > 100) {
			t.Errorf("%d items: %q", n, why)
		}
	}
}

// BenchmarkStreamItem measures the leader's part of one item: a write, and the call of a reader that follows.
func BenchmarkStreamItem(b *testing.B) {
	const streams = 20
	db, nodes := openState(b), newFakeDispatcher()
	dispatched := make(chan struct{}, streams)
	nodes.note = func(string, ...any) { dispatched <- struct{}{} }
	l := New(Config{Partition: 7, Log: newFakeLog(db, 1), Executor: newFakeExecutor(), Dispatcher: nodes})
	ended := make(chan error)
	go func() { ended <- l.Run(b.Context()) }()
	b.Cleanup(func() {
		<-ended
		if err := db.Close(); err != nil {
			b.Error(err)
		}
	})
	var reads []api.StreamRequest
	for i := range streams {
		in := ref(fmt.Sprint("run-", i))
		if _, err := l.Start(b.Context(), api.StartRequest{Instance: in, Name: "seq:1", Execution: "x"}); err != nil {
			b.Fatal(err)
		}
		<-dispatched
		reads = append(reads, api.StreamRequest{Instance: in, Stream: "s", Wait: true})
	}
	b.ReportAllocs()
	b.ResetTimer()
	for round := range int64(b.N+streams-1) / streams {
		var all []contract.Writes
		for _, task := range nodes.given {
			w := oneItem("s", 8)
			w.Streams[0].First = round
			all = append(all, contract.Writes{Attempt: task.Attempt, Written: w})
		}
		stored := make(chan error, 1)
		l.WriteStreams(all, func(_ []contract.WriteVerdict, err error) { stored <- err })
		if err := <-stored; err != nil {
			b.Fatal(err)
		}
		for i := range reads {
			page, err := l.ReadStream(b.Context(), reads[i])
			if err != nil || len(page.Items) != 1 {
				b.Fatalf("%+v, %v", page, err)
			}
			reads[i].After, reads[i].Epoch, reads[i].Run = page.Next, page.Epoch, page.Run
		}
	}
}
