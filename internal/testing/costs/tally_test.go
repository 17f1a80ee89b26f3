//go:build long

package costs

import (
	"context"
	"sync"

	"github.com/cockroachdb/pebble/v2/batchrepr"
	"google.golang.org/grpc"
	grpcpeer "google.golang.org/grpc/peer"

	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/internal/steps"
	"github.com/reprise-run/reprise/internal/workerwire"
	"github.com/reprise-run/reprise/partition/leader"
	"github.com/reprise-run/reprise/raftlog"
)

// tally counts what passes the logs and the connections. It is safe for concurrent use, and allocates next to nothing.
type tally struct {
	mu sync.Mutex // guards the fields below
	sums
	// leader is the API address of the node that leads the present run.
	leader string
	// logged has the replicas that have led, and how many bytes they had logged at the last take.
	logged map[*raftlog.Group]uint64
}

type sums struct {
	entries, logBytes, rows int
	nodeMessages            int // requests from one node to another, without heartbeats
	workerMessages          int // frames in both directions, without heartbeats
	workerBytes             int // of their bodies
	trips                   int // calls and attempts that the worker gets
	detours                 int // trips from a node that does not lead the run
	methods                 map[route]int
}

// route says what a message is, and where it goes.
type route struct{ way, method string }

// take returns the sums, and begins new ones.
func (t *tally) take() sums {
	t.mu.Lock()
	defer t.mu.Unlock()
	s := t.sums
	for g, before := range t.logged {
		t.logged[g] = g.Stats().Logged
		s.logBytes += int(t.logged[g] - before)
	}
	t.sums = sums{methods: make(map[route]int)}
	return s
}

func (t *tally) setLeader(address string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.leader = address
}

func (s *sums) note(way, method string) {
	if s.methods != nil {
		s.methods[route{way, method}]++
	}
}

// count returns a log whose entries count.
func (t *tally) count(log leader.Log) leader.Log {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.logged == nil {
		t.logged = make(map[*raftlog.Group]uint64)
	}
	t.logged[log.(*raftlog.Leadership).Group()] += 0
	return countedLog{log, t}
}

type countedLog struct {
	leader.Log
	tally *tally
}

func (l countedLog) Propose(batch []byte) (uint64, error) {
	header, _ := batchrepr.ReadHeader(batch) // the log refuses a batch without one
	l.tally.mu.Lock()
	l.tally.entries++
	l.tally.rows += int(header.Count)
	l.tally.mu.Unlock()
	return l.Log.Propose(batch)
}

type countedNetwork struct {
	*peer.TCP
	tally *tally
}

func (n countedNetwork) Request(ctx context.Context, to peer.NodeID, method peer.Method, class peer.Class, body []byte, done func([]byte, error)) {
	if to != n.Self() && class != peer.Urgent && method != "cluster/info" { // these come with time, not with work
		n.tally.mu.Lock()
		n.tally.nodeMessages++
		n.tally.note("node to node", string(method))
		n.tally.mu.Unlock()
	}
	n.TCP.Request(ctx, to, method, class, body, done)
}

// watchWorker is a gRPC interceptor that counts the frames of a worker.
func (t *tally) watchWorker(ctx context.Context, desc *grpc.StreamDesc, conn *grpc.ClientConn, method string, open grpc.Streamer, options ...grpc.CallOption) (grpc.ClientStream, error) {
	stream, err := open(ctx, desc, conn, method, options...)
	if err != nil || method != reprisev1.WorkerService_Work_FullMethodName {
		return stream, err
	}
	node, _ := grpcpeer.FromContext(stream.Context()) // an open stream has one
	return countedStream{stream, t, node.Addr.String()}, nil
}

type countedStream struct {
	grpc.ClientStream
	tally *tally
	node  string
}

func (s countedStream) SendMsg(m any) error {
	s.count("from worker", m)
	return s.ClientStream.SendMsg(m)
}

func (s countedStream) RecvMsg(m any) error {
	err := s.ClientStream.RecvMsg(m)
	if err == nil {
		s.count(toWorker, m)
	}
	return err
}

const toWorker = "to worker"

func (s countedStream) count(way string, m any) {
	t := s.tally
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, f := range m.(*reprisev1.WorkFrames).GetFrames() {
		if f.GetMethod() == "ping" && len(f.GetBody()) == 0 {
			continue // it comes with time, not with work
		}
		t.workerMessages++
		t.workerBytes += len(f.GetBody())
		if f.GetMethod() == "" {
			t.note(way, f.GetKind().String())
		} else {
			t.note(way, f.GetMethod())
		}
		if way == toWorker && isTrip(f) {
			t.trips++
			if s.node != t.leader {
				t.detours++
			}
		}
	}
}

// isTrip reports whether a frame gives the worker something to do, for which a run waits.
func isTrip(f *reprisev1.WorkFrame) bool {
	if f.GetKind() == reprisev1.WorkFrame_CALL {
		return f.GetMethod() != steps.MethodPing && f.GetMethod() != steps.MethodForget
	}
	return f.GetMethod() == string(workerwire.NoteRun)
}
