package testworker

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/internal/chans"
)

// reconnectPause is the time between the end of a stream and the next try.
const reconnectPause = time.Second

// maxQueued is how many items wait for a thread. Then the worker stops reading its stream.
const maxQueued = 4096

// Worker has code by name. [JSON] makes such functions. Do not change a worker while it runs.
type Worker struct {
	Orchestrators map[string]Func[*Orchestration]
	Activities    map[string]Func[context.Context]
	// An entity has one operation, which may replace the state. The state of a new entity is nil.
	Entities map[string]Func[*[]byte]
	// Request has the limits and filters that the worker states. Nil: none.
	Request *durabletask.GetWorkItemsRequest
	// Threads is how many items it handles at a time. The others wait in one queue for all kinds, as in the SDKs
	// for Python and Java. 0: each item begins at once.
	Threads int
	// LosesEarlyEnd answers with no action if the code ends before a step that the history has. Python's SDK does that:
	// the step takes the end off the list of actions, and an error after the end is ignored.
	LosesEarlyEnd bool
	// Edition is stated in each turn as "reprise.edition", unless it is 0. With 2, the worker says that it can clean up.
	Edition int
	// Failed gets the error of each call that failed, from any goroutine. The worker continues.
	Failed func(error)
}

// Func is code with an encoded input and output.
type Func[C any] func(c C, input []byte) ([]byte, error)

// JSON returns a function that decodes the input of f and encodes its output.
func JSON[C, In, Out any](f func(C, In) (Out, error)) Func[C] {
	return func(c C, input []byte) ([]byte, error) {
		var in In
		if err := json.Unmarshal(input, &in); err != nil {
			return nil, fmt.Errorf("decode the input: %w", err)
		}
		out, err := f(c, in)
		if err != nil {
			return nil, err
		}
		return json.Marshal(out)
	}
}

// RunAt is [Worker.Run] on a connection of its own, without TLS.
func (w *Worker) RunAt(ctx context.Context, address string) {
	conn, err := grpc.NewClient(address, grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		w.Failed(fmt.Errorf("connect to %s: %w", address, err))
		return
	}
	defer conn.Close()
	w.Run(ctx, conn)
}

// Run runs work items until ctx ends. The outgoing metadata of ctx names the task hub.
func (w *Worker) Run(ctx context.Context, conn grpc.ClientConnInterface) {
	node := durabletask.NewTaskHubSidecarServiceClient(conn)
	report := func(doing string, err error) {
		if err != nil && ctx.Err() == nil {
			w.Failed(fmt.Errorf("%s: %w", doing, err))
		}
	}
	var items sync.WaitGroup
	defer items.Wait()
	idle := make(chan *durabletask.WorkItem, min(w.Threads, 1)*maxQueued) // goroutines are used again, like the threads of an SDK
	defer close(idle)
	work := func(item *durabletask.WorkItem) {
		for ; item != nil; item = <-idle {
			report("answer a work item", w.answer(ctx, node, item))
		}
	}
	take := func(item *durabletask.WorkItem) {
		select {
		case idle <- item:
		default:
			items.Go(func() { work(item) })
		}
	}
	if w.Threads > 0 {
		take = func(item *durabletask.WorkItem) { idle <- item }
	}
	for range w.Threads {
		items.Go(func() { work(<-idle) })
	}
	for {
		report("get work items", receive(ctx, node, cmp.Or(w.Request, &durabletask.GetWorkItemsRequest{}), take))
		if !chans.Sleep(ctx, reconnectPause) {
			return
		}
	}
}

// receive reads one stream to its end.
func receive(ctx context.Context, node durabletask.TaskHubSidecarServiceClient, req *durabletask.GetWorkItemsRequest, take func(*durabletask.WorkItem)) error {
	if _, err := node.Hello(ctx, &emptypb.Empty{}); err != nil {
		return err
	}
	stream, err := node.GetWorkItems(ctx, req)
	if err != nil {
		return err
	}
	for {
		item, err := stream.Recv()
		if err != nil {
			return err
		}
		take(item)
	}
}

func (w *Worker) answer(ctx context.Context, node durabletask.TaskHubSidecarServiceClient, item *durabletask.WorkItem) (err error) {
	switch r := item.Request.(type) {
	case *durabletask.WorkItem_OrchestratorRequest:
		_, err = node.CompleteOrchestratorTask(ctx, &durabletask.OrchestratorResponse{
			InstanceId: r.OrchestratorRequest.InstanceId, Actions: w.replay(r.OrchestratorRequest), CompletionToken: item.CompletionToken,
			CustomStatus: w.status(),
		})
	case *durabletask.WorkItem_ActivityRequest:
		_, err = node.CompleteActivityTask(ctx, w.runActivity(ctx, r.ActivityRequest, item.CompletionToken))
	case *durabletask.WorkItem_EntityRequestV2:
		_, err = node.CompleteEntityTask(ctx, w.runEntity(r.EntityRequestV2, item.CompletionToken))
	case *durabletask.WorkItem_HealthPing:
	default:
		err = fmt.Errorf("unexpected request %T", r)
	}
	return err
}

func (w *Worker) status() *wrapperspb.BytesValue {
	if w.Edition == 0 {
		return nil
	}
	return wrapperspb.Bytes(fmt.Appendf(nil, `{"reprise.edition":%d}`, w.Edition))
}

func (w *Worker) runActivity(ctx context.Context, r *durabletask.ActivityRequest, token string) *durabletask.ActivityResponse {
	output, err := run(w.Activities, r.Name, ctx, r.Input)
	return &durabletask.ActivityResponse{
		InstanceId: r.OrchestrationInstance.GetInstanceId(), TaskId: r.TaskId,
		Result: output, FailureDetails: failureOf(err), CompletionToken: token,
	}
}

// runEntity runs a batch of calls. An error fails the whole batch.
func (w *Worker) runEntity(r *durabletask.EntityRequest, token string) *durabletask.EntityBatchResult {
	name, _, _ := strings.Cut(strings.TrimPrefix(r.InstanceId, "@"), "@")
	state := r.EntityState.GetValue()
	batch := &durabletask.EntityBatchResult{CompletionToken: token}
	for _, e := range r.OperationRequests {
		call := e.GetEntityOperationCalled()
		output, err := run(w.Entities, name, &state, call.GetInput())
		if err != nil {
			return &durabletask.EntityBatchResult{CompletionToken: token, FailureDetails: failureOf(err)}
		}
		batch.Results = append(batch.Results, &durabletask.OperationResult{
			ResultType: &durabletask.OperationResult_Success{Success: &durabletask.OperationResultSuccess{Result: output}},
		})
		batch.OperationInfos = append(batch.OperationInfos, &durabletask.OperationInfo{
			RequestId:           call.GetRequestId(),
			ResponseDestination: &durabletask.OrchestrationInstance{InstanceId: call.GetParentInstanceId().GetValue(), ExecutionId: call.GetParentExecutionId()},
		})
	}
	if state != nil {
		batch.EntityState = wrapperspb.Bytes(state)
	}
	return batch
}

func run[C any](code map[string]Func[C], name string, c C, input *wrapperspb.BytesValue) (*wrapperspb.BytesValue, error) {
	f, ok := code[name]
	if !ok {
		return nil, fmt.Errorf("the worker has no code for %q", name)
	}
	output, err := f(c, input.GetValue())
	if err != nil {
		return nil, err
	}
	return wrapperspb.Bytes(output), nil
}

func failureOf(err error) *durabletask.TaskFailureDetails {
	if err == nil {
		return nil
	}
	if errors.Is(err, errCanceled) {
		return &durabletask.TaskFailureDetails{ErrorType: "RepriseCanceled"}
	}
	return &durabletask.TaskFailureDetails{ErrorType: "Error", ErrorMessage: err.Error()}
}
