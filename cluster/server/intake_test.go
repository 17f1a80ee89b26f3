//go:build long

package server

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/internal/memory"
	"github.com/reprise-run/reprise/internal/wire"
)

// smallBackend is a backend with a memory budget.
type smallBackend struct {
	*fake
	budget memory.Budget
}

func (b smallBackend) MemoryBudget() memory.Budget { return b.budget }

func dialSmall(t *testing.T, f *fake) (durabletask.TaskHubSidecarServiceClient, memory.Budget) {
	b := smallBackend{f, memory.Divide(memory.Minimum)}
	_, conn := dialWith(t, b, Config{Logger: slog.New(slog.DiscardHandler)})
	return durabletask.NewTaskHubSidecarServiceClient(conn), b.budget
}

func eventOf(bytes int) *durabletask.RaiseEventRequest {
	return &durabletask.RaiseEventRequest{InstanceId: "a", Name: "e", Input: wrapperspb.Bytes(make([]byte, bytes))}
}

func TestLargeRequestsWaitOrAreRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const large = 3 << 20
		arrived, proceed := make(chan int, 3), make(chan struct{})
		api, budget := dialSmall(t, &fake{raise: func(r api.RaiseRequest) error {
			if arrived <- len(r.Data); len(r.Data) == large {
				<-proceed
			}
			return nil
		}})
		results := make(chan error)
		send := func() {
			go func() {
				_, err := api.RaiseEvent(t.Context(), eventOf(large))
				results <- err
			}()
			synctest.Wait()
		}
		send()

		var trailer metadata.MD
		_, err := api.RaiseEvent(t.Context(), eventOf(large), grpc.Trailer(&trailer))
		if status.Code(err) != codes.ResourceExhausted || len(trailer["reprise-retry-after"]) == 0 || len(trailer["reprise-overload-bin"]) == 0 || len(arrived) != 1 {
			t.Errorf("beside a large request, another one: %v, trailer %v; %d have arrived", err, trailer, len(arrived))
		}
		if _, err := api.RaiseEvent(t.Context(), eventOf(100)); err != nil {
			t.Errorf("beside a large request, a small one: %v", err)
		}
		send()
		close(proceed)
		for range 2 {
			if err := <-results; err != nil {
				t.Errorf("a request that got room in time: %v", err)
			}
		}
		if used := budget.Requests.Used() + budget.Calls.Used(); used != 0 {
			t.Errorf("%d bytes are still taken", used)
		}
	})
}

// TestSizeIsKnownBeforeTheRequestIsRead fails if grpc-go changes the methods of [rawStream].
func TestSizeIsKnownBeforeTheRequestIsRead(t *testing.T) {
	raw := make(chan bool, 1)
	api, _ := dialSmall(t, &fake{wait: func(ctx context.Context, _ api.WaitRequest) (api.Instance, error) {
		_, ok := grpc.ServerTransportStreamFromContext(ctx).(rawStream)
		raw <- ok
		return api.Instance{}, nil
	}})
	if _, err := api.WaitForInstanceStart(t.Context(), &durabletask.GetInstanceRequest{InstanceId: "a"}); err != nil || !<-raw {
		t.Errorf("the stream of a call is no rawStream (%v)", err)
	}
}

func TestWaitsLeaveRoomForOtherCalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		api, budget := dialSmall(t, &fake{raise: func(api.RaiseRequest) error { return nil }})
		budget.Calls.Add(budget.Calls.Size() * 3 / 4)
		if _, err := api.WaitForInstanceCompletion(t.Context(), &durabletask.GetInstanceRequest{InstanceId: "a"}); status.Code(err) != codes.ResourceExhausted {
			t.Errorf("one more wait: %v", err)
		}
		if _, err := api.RaiseEvent(t.Context(), eventOf(100)); err != nil {
			t.Errorf("an event: %v", err)
		}
	})
}

func TestLargeAnswersCountUntilTheyAreSent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		input := make([]byte, 1<<20)
		api, budget := dialSmall(t, &fake{status: func(api.StatusRequest) (api.Instance, error) { return api.Instance{Input: input}, nil }})
		get := func() error {
			_, err := api.GetInstance(t.Context(), &durabletask.GetInstanceRequest{InstanceId: "a", GetInputsAndOutputs: true})
			return err
		}
		data, err := codec{newCodec().CodecV2, budget.Answers}.Marshal(eventOf(40 << 20))
		if err != nil {
			t.Fatal(err)
		}
		if err := get(); status.Code(err) != codes.ResourceExhausted {
			t.Errorf("while 40 MiB wait to be sent: %v", err)
		}
		data.Free()
		err = get()
		time.Sleep(time.Second) // simulated; gRPC frees the answer
		if err != nil || budget.Answers.Used() != 0 {
			t.Errorf("after they were sent: %v, and %d bytes are taken", err, budget.Answers.Used())
		}
	})
}

func TestWatchersGetNoLargeStateWhileTooMuchWaitsToBeSent(t *testing.T) {
	b := smallBackend{&fake{others: others{&asked{watch: func(context.Context, api.WatchRequest) (api.WatchAnswer, error) {
		return api.WatchAnswer{Instance: api.Instance{CustomStatus: make([]byte, 1<<20)}}, nil
	}}}}, memory.Divide(memory.Minimum)}
	b.budget.Answers.Add(40 << 20)
	_, conn := dialWith(t, b, Config{Logger: slog.New(slog.DiscardHandler)})
	if _, err := watching(t, conn, &reprisev1.WatchInstanceRequest{InstanceId: "i"}).Recv(); status.Code(err) != codes.ResourceExhausted {
		t.Errorf("got %v, want a refusal", err)
	}
}

func TestAnswersOnAStreamOfCallsCountUntilTheyAreSent(t *testing.T) {
	budget := memory.Divide(memory.Minimum)
	s := &callStream{callService: &callService{server: &Server{memory: budget}}, cancels: map[uint64]func(){2: nil}}
	s.out = wire.NewBatcher(func([]*reprisev1.StreamedAnswer) {})
	if s.reply(t.Context(), &reprisev1.StreamedAnswer{Id: 1, Body: make([]byte, 15_000)}); budget.Calls.Used() != 15_000 {
		t.Errorf("while it waits in the queue, %d bytes count", budget.Calls.Used())
	}

	withStream(t, func(t *testing.T, s streaming) {
		s.server.memory.Calls = memory.NewPool(1 << 30)
		call, done := s.execute(t.Context(), nil, true)
		call.answer <- errors.New(strings.Repeat("x", 40_000))
		<-done
		if synctest.Wait(); s.server.memory.Calls.Used() != 0 {
			t.Errorf("after it was sent, %d bytes count", s.server.memory.Calls.Used())
		}
	})
}
