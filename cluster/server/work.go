package server

import (
	"context"
	"fmt"
	"io"
	"math"
	"strings"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/cluster/internal/hosts/oversized"
	"github.com/reprise-run/reprise/cluster/internal/hosts/workers"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/parse"
	"github.com/reprise-run/reprise/internal/wiretext"
)

// GetWorkItems connects a worker.
func (s *taskHubService) GetWorkItems(m *durabletask.GetWorkItemsRequest, out grpc.ServerStreamingServer[durabletask.WorkItem]) error {
	ctx := out.Context()
	from, err := workerOf(ctx)
	if err != nil {
		return err
	}
	hello := workers.Hello{Caller: from, Request: m, Name: first(ctx, "workerid"), EntitiesV1: strings.EqualFold(first(ctx, "reprise-entities"), "v1")}
	hello.WantsStopToken = strings.EqualFold(first(ctx, "reprise-stop-token"), "true")
	if text := first(ctx, "reprise-max-item-bytes"); text != "" {
		size, err := parse.Size(text)
		if err != nil || size == 0 {
			return fmt.Errorf("%w: reprise-max-item-bytes %q is not a number of bytes, such as 4194304 or 4MiB", api.ErrInvalid, text)
		}
		hello.MaxItemBytes = int(min(size, math.MaxInt))
	}
	return s.backend.ConnectWorker(ctx, hello, out.Send)
}

// CompleteOrchestratorTask takes the outcome of an episode.
func (s *taskHubService) CompleteOrchestratorTask(ctx context.Context, m *durabletask.OrchestratorResponse) (*emptypb.Empty, error) {
	return s.answer(ctx, history.OrchestratorWork, m.GetCompletionToken(), m)
}

// CompleteActivityTask takes the outcome of an attempt.
func (s *taskHubService) CompleteActivityTask(ctx context.Context, m *durabletask.ActivityResponse) (*emptypb.Empty, error) {
	return s.answer(ctx, history.ActivityWork, m.GetCompletionToken(), m)
}

// CompleteEntityTask takes the outcome of operations.
func (s *taskHubService) CompleteEntityTask(ctx context.Context, m *durabletask.EntityBatchResult) (*emptypb.Empty, error) {
	return s.answer(ctx, history.EntityWork, m.GetCompletionToken(), m)
}

// AbandonTaskOrchestratorWorkItem takes a work item back.
func (s *taskHubService) AbandonTaskOrchestratorWorkItem(ctx context.Context, m *durabletask.AbandonOrchestrationTaskRequest) (*emptypb.Empty, error) {
	return s.answer(ctx, history.OrchestratorWork, m.GetCompletionToken(), nil)
}

// AbandonTaskActivityWorkItem takes a work item back.
func (s *taskHubService) AbandonTaskActivityWorkItem(ctx context.Context, m *durabletask.AbandonActivityTaskRequest) (*emptypb.Empty, error) {
	return s.answer(ctx, history.ActivityWork, m.GetCompletionToken(), nil)
}

// AbandonTaskEntityWorkItem takes a work item back.
func (s *taskHubService) AbandonTaskEntityWorkItem(ctx context.Context, m *durabletask.AbandonEntityTaskRequest) (*emptypb.Empty, error) {
	return s.answer(ctx, history.EntityWork, m.GetCompletionToken(), nil)
}

func (s *taskHubService) answer(ctx context.Context, kind history.WorkKind, token string, m proto.Message) (*emptypb.Empty, error) {
	from, err := workerOf(ctx)
	if err != nil {
		return nil, err
	}
	return &emptypb.Empty{}, s.backend.AnswerWorkItem(ctx, workers.Answer{From: from, Kind: kind, Token: token, Message: m})
}

// maxAnswerBytes leaves room for the headers of an answer, with which it may go on to the node of its item.
const maxAnswerBytes = MaxMessageBytes - 2*maxHeaderBytes

func isAnswer(request any) bool {
	switch request.(type) {
	case *durabletask.OrchestratorResponse, *durabletask.ActivityResponse, *durabletask.EntityBatchResult:
		return true
	}
	return false
}

// failAnswer reads an answer that is too large, and keeps only what names its item. It makes the request a failure of
// that item. After a refusal, the work would run again, and come to the same answer.
func failAnswer(request any, message io.Reader, size uint32, has string) error {
	m, rest := request.(proto.Message), &io.LimitedReader{R: message, N: int64(size)}
	if err := wiretext.Unmarshal(skim(rest), m); err != nil {
		return undecodable(err)
	}
	if rest.N > 0 { // the token may be in the rest
		return undecodable(io.ErrUnexpectedEOF)
	}
	oversized.Fail(m, has)
	return nil
}

// streamForWorkItem sends the past events of a work item.
func (s *taskHubService) streamForWorkItem(m *durabletask.StreamInstanceHistoryRequest, out grpc.ServerStreamingServer[durabletask.HistoryChunk]) error {
	from, err := workerOf(out.Context())
	if err != nil {
		return err
	}
	return s.backend.StreamWorkItemHistory(out.Context(), from, history.InstanceID(m.GetInstanceId()), out.Send)
}

// workerOf says where the call of a worker comes from.
func workerOf(ctx context.Context) (c workers.Caller, err error) {
	c.Connection, c.Agent = callerCredentials(ctx).Address, first(ctx, "user-agent")
	c.Hub, err = taskHub(ctx)
	return c, err
}

// peekHistoryRequest reads the request of StreamInstanceHistory ahead of its handler, because it decides which role
// the call needs. The handler gets it from the stream that is returned.
func (d doorman) peekHistoryRequest(stream grpc.ServerStream) (any, grpc.ServerStream, error) {
	if err := d.meet(stream.Context(), durabletask.TaskHubSidecarService_StreamInstanceHistory_FullMethodName); err != nil {
		return nil, nil, err
	}
	req := &durabletask.StreamInstanceHistoryRequest{}
	err := refusingInvalid(stream.RecvMsg)(req)
	return req, streamWith{stream, stream.Context(), func(m any) error {
		proto.Merge(m.(proto.Message), req)
		return nil
	}}, err
}
