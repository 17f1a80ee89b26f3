//go:build long

package server

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/test/bufconn"
	"google.golang.org/protobuf/proto"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cluster/access"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/wire"
)

// streaming is a client with an open stream. The test answers its calls of Execute.
type streaming struct {
	*client.Client
	t                     *testing.T
	server                *Server
	arrived               chan heldCall
	tokens                map[string]string
	tokenFile             string
	accessFile, auditFile string
	listener              *bufconn.Listener
	conns                 chan net.Conn
}

type heldCall struct {
	ctx    context.Context
	req    api.StartRequest
	answer chan error
	ended  chan api.Instance // instead of an answer
}

func withStream(t *testing.T, test func(*testing.T, streaming)) {
	synctest.Test(t, func(t *testing.T) {
		accessFile, auditFile := filepath.Join(t.TempDir(), "access.yaml"), filepath.Join(t.TempDir(), "audit")
		control, tokens := controlWithFiles(t, accessFile, auditFile)
		go control.Run(t.Context())
		s := streaming{t: t, arrived: make(chan heldCall), conns: make(chan net.Conn, 2), tokens: tokens, tokenFile: filepath.Join(t.TempDir(), "token")}
		s.become("operate")
		l := bufconn.Listen(1 << 20)
		s.accessFile, s.auditFile, s.listener = accessFile, auditFile, l
		s.server, _ = dialAt(t, &fake{
			describe: func() (api.Cluster, error) { return api.Cluster{}, nil },
			raise:    func(api.RaiseRequest) error { return nil },
			execute: func(ctx context.Context, req api.StartRequest) (api.Instance, error) {
				call := heldCall{ctx, req, make(chan error), make(chan api.Instance)}
				s.arrived <- call
				select {
				case err := <-call.answer:
					return api.Instance{}, err
				case in := <-call.ended:
					return in, nil
				case <-ctx.Done():
					return api.Instance{}, ctx.Err()
				}
			},
		}, Config{Access: control, Logger: slog.New(slog.DiscardHandler)}, l, l)
		c, err := client.Dial([]string{"memory"}, client.WithTokenFile(s.tokenFile),
			client.WithDialer(func(ctx context.Context, _ string) (net.Conn, error) {
				conn, err := l.DialContext(ctx)
				if err == nil {
					s.conns <- conn
				}
				return conn, err
			}))
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		s.Client = c.InTaskHub("orders")
		s.raise(20)
		test(t, s)
	})
}

func (s streaming) become(caller string) {
	if err := os.WriteFile(s.tokenFile, []byte(s.tokens[caller]), 0o600); err != nil {
		s.t.Fatal(err)
	}
}

func (s streaming) raise(events int) {
	var all sync.WaitGroup
	for range events {
		all.Go(func() {
			if err := s.RaiseEvent(s.t.Context(), "a", "paid", nil); err != nil {
				s.t.Error(err)
			}
		})
	}
	all.Wait()
	synctest.Wait()
}

func (s streaming) execute(ctx context.Context, input history.Payload, wantStreamed bool) (heldCall, chan error) {
	s.t.Helper()
	done := make(chan error, 1)
	go func() {
		_, err := s.Execute(ctx, "order", input)
		done <- err
	}()
	call := <-s.arrived
	if got := call.ctx.Value(streamedKey{}) != nil; got != wantStreamed {
		s.t.Errorf("streamed: %v, want %v", got, wantStreamed)
	}
	return call, done
}

func TestStreamedCallKeepsIdentityAndTheCauseOfALargeError(t *testing.T) {
	withStream(t, func(t *testing.T, s streaming) {
		call, done := s.execute(t.Context(), nil, true)
		call.answer <- api.ErrNotLeading
		again := <-s.arrived
		if r := again.req; r.Identity.ID != call.req.Identity.ID || r.Instance.Hub != "orders" {
			t.Errorf("repeated %+v as %+v", call.req, r)
		}
		text := strings.Repeat("abcdefg", wire.MaxStreamedBytes)
		again.answer <- errors.Join(api.ErrTooLarge, errors.New(text+" is the cause"))
		if err := <-done; !errors.Is(err, client.ErrTooLarge) || !strings.Contains(err.Error(), "abcdefg is the cause") {
			t.Errorf("got %.200v", err)
		}
	})
}

func TestStreamedCallsNeedRolesAndFollowTheToken(t *testing.T) {
	withStream(t, func(t *testing.T, s streaming) {
		if err := s.InTaskHub("bills").RaiseEvent(t.Context(), "a", "paid", nil); !errors.Is(err, client.ErrDenied) {
			t.Errorf("in another task hub: %v", err)
		}
		for _, caller := range []string{"operate", "administer"} {
			s.become(caller)
			time.Sleep(15 * time.Second) // of simulated time, until the client may open another stream
			s.raise(20)
			call, _ := s.execute(t.Context(), nil, true)
			if got := access.CallerOf(call.ctx).Name; got != caller {
				t.Errorf("the caller is %q, want %q", got, caller)
			}
		}
	})
}

func TestCallOnBrokenStreamIsRepeated(t *testing.T) {
	withStream(t, func(t *testing.T, s streaming) {
		call, _ := s.execute(t.Context(), nil, true)
		if err := (<-s.conns).Close(); err != nil {
			t.Fatal(err)
		}
		again := <-s.arrived
		synctest.Wait()
		if again.req.Identity.ID != call.req.Identity.ID || call.ctx.Err() == nil {
			t.Errorf("repeated %+v as %+v; the first ended with %v", call.req, again.req, call.ctx.Err())
		}
	})
}

func TestStreamedCallIsCanceled(t *testing.T) {
	withStream(t, func(t *testing.T, s streaming) {
		ctx, cancel := context.WithCancel(t.Context())
		call, done := s.execute(ctx, nil, true)
		cancel()
		synctest.Wait()
		if err := <-done; !errors.Is(err, context.Canceled) || call.ctx.Err() == nil {
			t.Errorf("client: %v; node: %v", err, call.ctx.Err())
		}
	})
}

func TestCallsBeyondTheLimitsOfAStreamAreUnary(t *testing.T) {
	withStream(t, func(t *testing.T, s streaming) {
		s.execute(t.Context(), history.Payload(strings.Repeat("1", wire.MaxStreamedBytes)), false)
		s.raise(300)
		for i := range wire.MaxStreamedCalls + 1 {
			s.execute(t.Context(), nil, i < wire.MaxStreamedCalls)
		}
	})
}

func TestOldStreamAnswersItsCallsAndIsReplaced(t *testing.T) {
	withStream(t, func(t *testing.T, s streaming) {
		time.Sleep(callStreamAge - time.Second) // of simulated time, until the stream is nearly too old
		call, done := s.execute(t.Context(), nil, true)
		time.Sleep(2 * time.Second) // of simulated time, until it is too old
		s.execute(t.Context(), nil, false)
		s.raise(20)
		s.execute(t.Context(), nil, true)
		call.answer <- nil
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
}

func TestRevokedCallerLosesItsStream(t *testing.T) {
	withStream(t, func(t *testing.T, s streaming) {
		call, done := s.execute(t.Context(), nil, true)
		if err := os.WriteFile(s.accessFile, []byte(`callers: [{name: root, certificate: root, roles: {"*": administer}}]`), 0o600); err != nil {
			t.Fatal(err)
		}
		time.Sleep(callStreamAge / 2) // of simulated time, until the node has read the access file again
		if cause := context.Cause(call.ctx); !errors.Is(cause, access.ErrRevoked) {
			t.Fatalf("the wait on the node: %v", cause)
		}
		if err := <-done; !errors.Is(err, client.ErrExpired) {
			t.Errorf("the wait, whose outcome is unknown: %v", err)
		}
		if err := s.RaiseEvent(t.Context(), "a", "paid", nil); !errors.Is(err, client.ErrUnauthenticated) {
			t.Errorf("the next call: %v", err)
		}
	})
}

func TestStreamedCallIsAudited(t *testing.T) {
	withStream(t, func(t *testing.T, s streaming) {
		call, _ := s.execute(t.Context(), nil, true)
		call.answer <- nil
		time.Sleep(callStreamAge) // of simulated time, until the stream has ended
		records, err := os.ReadFile(s.auditFile)
		if err != nil || strings.Count(string(records), "ExecuteInstance") != 2 {
			t.Errorf("want a record of the begin and one of the end, got %v:\n%s", err, records)
		}
	})
}

// slowStream opens a stream on which the node can send little more than the test has read.
func (s streaming) slowStream() reprisev1.CallService_StreamCallsClient {
	conn, err := grpc.NewClient("passthrough:///memory", grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithStaticStreamWindowSize(windowBytes),
		grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) { return s.listener.DialContext(ctx) }))
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() {
		if err := conn.Close(); err != nil {
			s.t.Error(err)
		}
	})
	ctx := metadata.AppendToOutgoingContext(s.t.Context(), "authorization", "Bearer "+s.tokens["operate"])
	stream, err := reprisev1.NewCallServiceClient(conn).StreamCalls(ctx)
	if err != nil {
		s.t.Fatal(err)
	}
	return stream
}

// On a slow link, the rest would take the bandwidth that the next attempt needs.
func TestCancelEndsALargeAnswer(t *testing.T) {
	withStream(t, func(t *testing.T, s streaming) {
		const size = 4 << 20
		stream := s.slowStream()
		send := func(call *reprisev1.StreamedCall) {
			if err := stream.Send(&reprisev1.StreamCallsRequest{Calls: []*reprisev1.StreamedCall{call}}); err != nil {
				t.Fatal(err)
			}
			synctest.Wait()
		}
		request, err := proto.Marshal(&reprisev1.ExecuteInstanceRequest{Start: &durabletask.CreateInstanceRequest{InstanceId: "a", Name: "order"}})
		if err != nil {
			t.Fatal(err)
		}
		send(&reprisev1.StreamedCall{
			Id: 1, Method: reprisev1.OrchestrationService_ExecuteInstance_FullMethodName, Metadata: []string{"taskhub", "orders"}, Request: request,
		})
		(<-s.arrived).ended <- api.Instance{Output: history.Payload(strings.Repeat("1", size))}
		synctest.Wait()
		send(&reprisev1.StreamedCall{Id: 1, Cancel: true})
		got, last := 0, &reprisev1.StreamedAnswer{More: true}
		for last.More {
			m, err := stream.Recv()
			if err != nil {
				t.Fatal(err)
			}
			for _, last = range m.Answers {
				got += len(last.Body)
			}
		}
		if code := codes.Code(last.Code); got > size/4 || code != codes.Canceled {
			t.Errorf("got %d of %d bytes, and the code %v", got, size, code)
		}
	})
}

func TestStopEndsStreamedWaits(t *testing.T) {
	withStream(t, func(t *testing.T, s streaming) {
		call, done := s.execute(t.Context(), nil, true)
		s.server.Stop(t.Context())
		if err := <-done; !errors.Is(err, client.ErrUnavailable) || !errors.Is(context.Cause(call.ctx), errStopping) {
			t.Errorf("client: %v; node: %v", err, context.Cause(call.ctx))
		}
	})
}

func TestStopDoesNotCutALargeAnswer(t *testing.T) {
	var got []byte
	s := &callStream{callService: &callService{server: &Server{}}, out: wire.NewBatcher(func(answers []*reprisev1.StreamedAnswer) {
		for _, a := range answers {
			got = append(got, a.Body...)
		}
	})}
	ctx, stop := context.WithCancelCause(t.Context())
	stop(errStopping)
	s.reply(ctx, &reprisev1.StreamedAnswer{Body: make([]byte, 3*wire.MaxStreamedBytes)})
	if len(got) != 3*wire.MaxStreamedBytes {
		t.Errorf("got %d of %d bytes", len(got), 3*wire.MaxStreamedBytes)
	}
}
