package activities

import (
	"context"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/vmihailenco/msgpack/v5"

	"github.com/reprise-run/reprise/cluster/internal/member/rpc"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/partition/leader"
)

// loopback answers the requests for any node with its own handlers.
type loopback struct {
	peer.Network
	handlers map[peer.Method]peer.Handler
}

func (loopback) Self() peer.NodeID                           { return "a" }
func (n loopback) Handle(method peer.Method, h peer.Handler) { n.handlers[method] = h }

func (n loopback) Request(_ context.Context, _ peer.NodeID, method peer.Method, _ peer.Class, body []byte, done func([]byte, error)) {
	n.handlers[method]("a", body, done)
}

// remoteLeader leads all partitions on another node. It answers when the test says so.
// It uses the library for msgpack.
type remoteLeader struct {
	Leaders
	t        *testing.T
	runner   *Runner
	ended    int32
	searched chan func() // runs while the runner looks for the leader, so before it takes results
	messages chan heldResults
}

type heldResults struct {
	count  int
	answer chan rpc.Code
}

func newRemoteLeader(t *testing.T) *remoteLeader {
	l := &remoteLeader{t: t, searched: make(chan func(), 1), messages: make(chan heldResults, 64)}
	tasks := new(sync.WaitGroup)
	t.Cleanup(tasks.Wait)
	endpoint := rpc.New(t.Context(), loopback{handlers: make(map[peer.Method]peer.Handler)}, tasks)
	endpoint.Handle(methodResults, l.handle)
	_, l.runner = New(Config{Self: "a", Ctx: t.Context(), Leaders: l, RPC: endpoint, Tasks: tasks})
	return l
}

func (*remoteLeader) Find(uint32) (peer.NodeID, bool) { return "b", true }
func (*remoteLeader) Hint(uint32, peer.NodeID)        {}

func (l *remoteLeader) Here(uint32) (*leader.Leader, uint64) {
	select {
	case f := <-l.searched:
		f()
	default:
	}
	return nil, 0
}

func (l *remoteLeader) handle(ctx context.Context, _ peer.NodeID, body []byte) ([]byte, error) {
	var message resultsMessage
	if err := msgpack.Unmarshal(body, &message); err != nil {
		return nil, err
	}
	held := heldResults{len(message.Results), make(chan rpc.Code, 1)}
	l.messages <- held
	select {
	case code := <-held.answer:
		return msgpack.Marshal(resultsAnswer{Epoch: 4, Codes: slices.Repeat([]rpc.Code{code}, held.count)})
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// end ends an attempt with an output of some size.
func (l *remoteLeader) end(partition uint32, bytes int) {
	l.ended++
	a := &attempt{task: contract.ActivityTask{Attempt: attemptOf(l.ended, 4)}, limits: [2]*allowance{{}, {}}}
	a.task.Attempt.Partition = partition
	w := l.runner
	w.mu.Lock()
	w.see(partition, 4, "b")
	w.attempts[a.task.Attempt] = a
	w.running++
	w.mu.Unlock()
	w.ended(a, contract.ActivityResult{Result: make(history.Payload, bytes)}, nil)
}

// gets returns the new messages. counts are their numbers of results, in rising order.
func (l *remoteLeader) gets(counts ...int) (messages []heldResults) {
	l.t.Helper()
	synctest.Wait()
	var got []int
	for len(l.messages) > 0 {
		m := <-l.messages
		messages, got = append(messages, m), append(got, m.count)
	}
	if slices.Sort(got); !slices.Equal(got, counts) {
		l.t.Fatalf("got messages with %v results, want %v", got, counts)
	}
	return messages
}

// recordsLast records messages. After them, the runner must have nothing left.
func (l *remoteLeader) recordsLast(messages []heldResults) {
	l.t.Helper()
	for _, m := range messages {
		m.answer <- rpc.CodeOK
	}
	if l.gets(); l.runner.Held() != 0 {
		l.t.Errorf("%d results are still held", l.runner.Held())
	}
}

func TestResultsThatEndTogetherShareAMessage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newRemoteLeader(t)
		l.searched <- func() {
			for range resultBatch + 2 {
				l.end(1, 0)
			}
			l.end(1, 2*smallBytes)
		}
		l.end(1, 0)
		l.recordsLast(l.gets(1, 3, resultBatch)) // what does not fit waits for no answer
	})
}

func TestResultsPassMessagesWithoutAnAnswer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newRemoteLeader(t)
		var open []heldResults
		for range resultMessages {
			l.end(1, 0)
			open = append(open, l.gets(1)...)
		}
		l.end(1, 0)
		l.end(1, 0)
		l.gets()
		l.end(2, 0)
		l.gets(1)[0].answer <- rpc.CodeOK // each partition has its own limit

		open[resultMessages-1].answer <- rpc.CodeOK
		l.gets(2)[0].answer <- rpc.CodeOK

		time.Sleep(resultPatience + time.Second) // virtual time: the other messages get no answer
		l.recordsLast(l.gets(resultMessages - 1))
	})
}

func TestLargeResultsWaitForRoomAndSmallOnesDoNot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newRemoteLeader(t)
		l.end(1, largeResultBytes)
		first := l.gets(1)
		l.end(2, 2*smallBytes)
		l.gets()
		l.end(2, 0)
		l.gets(1)[0].answer <- rpc.CodeOK
		l.gets()
		first[0].answer <- rpc.CodeOK
		l.recordsLast(l.gets(1))
	})
}
