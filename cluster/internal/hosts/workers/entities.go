package workers

import (
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"unicode/utf8"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/cluster/internal/hosts/oversized"
	"github.com/reprise-run/reprise/cluster/internal/hosts/suspects"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/private"
	"github.com/reprise-run/reprise/internal/wire"
	"github.com/reprise-run/reprise/internal/wiretext"
	"github.com/reprise-run/reprise/partition"
)

// batchBytes bounds the state and the inputs of an item with several operations. A worker that receives less gets
// fewer; only an operation that is too large alone fails.
const batchBytes = 2 << 20

// Operations implements [leader.EntityExecutor].
func (e *Executor) Operations(ctx context.Context, req contract.EntityRequest) (history.Batch, error) {
	work := history.Work{Hub: req.Key.Hub, Kind: history.EntityWork, Name: req.Name}
	if batch, err := e.code.Operations(ctx, req); !e.fallsToWorkers(work, err) {
		return batch, err
	}
	return e.cfg.Warden.Operations(ctx, suspects.Host{SDK: true}, req, e.operationsOnWorker)
}

func (e *Executor) operationsOnWorker(ctx context.Context, req contract.EntityRequest) (history.Batch, error) {
	work := history.Work{Hub: req.Key.Hub, Kind: history.EntityWork, Name: req.Name}
	failFirst := func(f *history.Failure) (history.Batch, error) {
		e.cfg.Log.Warn("failed an operation that no worker can receive", "taskhub", string(work.Hub), "entity", string(req.Key.Instance), private.FailureAttr(f))
		return history.Batch{State: req.State, Results: []history.OperationResult{{Failure: f}}}, nil
	}
	if !utf8.Valid(req.State) {
		return history.Batch{}, noWorkerError(notText("the state of the entity", req.State).Message)
	}
	s := e.surveyOf(surveyKey{req.Key.Partition, req.Key.Epoch, req.Key.Hub})
	singly := s.singlyOf(req.Key.Instance)
	if singly > 0 {
		req.Operations = req.Operations[:1]
	}
	it, err := entityItem(work, req)
	switch {
	case err != nil:
		return history.Batch{}, err
	case it.Operations == 0:
		return failFirst(notText("the input of the operation", history.PayloadOf(req.Operations[0].Body)))
	}
	it.run = suspects.OfOperations(&req)
	r, err := e.takeOver(ctx, s, it, &req)
	if err == nil && r.answer == nil {
		r, err = await(ctx, func(done func(reply, error)) { e.startSearch(ctx, it, req.Parked, done) })
	}
	switch {
	case err != nil:
		return history.Batch{}, err
	case r.answer == nil && it.Operations > 1:
		req.Operations = req.Operations[:it.Operations/2]
		return e.operationsOnWorker(ctx, req)
	case r.answer == nil:
		return failFirst(tooLarge("the operation with the state of its entity", it.bytes(), r.Limit, "keep large data outside of entities"))
	}
	answer := r.answer.(*durabletask.EntityBatchResult)
	batch, err := it.batch(answer)
	if err != nil {
		return batch, err
	}
	f := refuseBatch(batch)
	if oversized.Operations(answer) {
		f = batch.Results[0].Failure
	}
	if n := len(batch.Results); n > 1 && (f != nil || len(batch.State) > history.MaxStateBytes) {
		// The answer does not say which operation is at fault. In halves, some would act up to seven times.
		s.setSingly(req.Key.Instance, n)
		return e.operationsOnWorker(ctx, req)
	}
	if f != nil {
		batch = history.Batch{State: req.State, Results: []history.OperationResult{{Failure: f}}}
	}
	batch.Postponed = func() { e.keepUnrecorded(s, it, &req, answer) }
	s.setSingly(req.Key.Instance, singly-1)
	e.logFailedSignals(req, batch.Results)
	return batch, nil
}

// logFailedSignals logs the failures that no caller gets. The worker's SDK may not log them.
func (e *Executor) logFailedSignals(req contract.EntityRequest, results []history.OperationResult) {
	for i, r := range results {
		if signal, ok := req.Operations[i].Body.(*history.EntityOperationSignaled); ok && r.Failure != nil {
			e.cfg.Log.Warn("a signaled operation failed", "taskhub", string(req.Key.Hub),
				"entity", string(req.Key.Instance), "operation", signal.Operation, private.FailureAttr(r.Failure))
		}
	}
}

// entityItem returns an item with the first operations. It stops before one whose input is not text.
func entityItem(work history.Work, req contract.EntityRequest) (*item, error) {
	m := &durabletask.EntityRequest{InstanceId: string(req.Key.Instance), ExecutionId: string(req.Key.Execution), EntityState: wire.FromPayload(req.State)}
	size := len(req.State)
	for i, e := range req.Operations {
		input := history.PayloadOf(e.Body)
		if size += len(input); !utf8.Valid(input) || i > 0 && size > batchBytes {
			break
		}
		m.OperationRequests = append(m.OperationRequests, operationEvent(e, req.Key.Instance))
	}
	request, err := wiretext.Append(nil, m)
	if err != nil {
		return nil, fmt.Errorf("encode the work item: %w", err)
	}
	return &item{
		Work: work, Request: request, Operations: len(m.OperationRequests),
		Partition: req.Key.Partition, Digest: digestOf(&req, len(m.OperationRequests)),
		Position: position{Instance: req.Key.Instance, Execution: req.Key.Execution, LastID: req.NextID - 1},
	}, nil
}

// operationEvent returns the wire form of an operation. Results are matched by their order, so the request ID
// means nothing. But .NET wants a GUID.
func operationEvent(e history.Event, entity history.InstanceID) *durabletask.HistoryEvent {
	var id [16]byte
	_, _ = rand.Read(id[:]) // never fails
	request, target := fmt.Sprintf("%x-%x-%x-%x-%x", id[:4], id[4:6], id[6:8], id[8:10], id[10:]), wire.FromText(string(entity))
	m := &durabletask.HistoryEvent{EventId: history.NoID, Timestamp: timestamppb.New(e.Time)}
	switch b := e.Body.(type) {
	case *history.EntityOperationSignaled:
		m.EventType = &durabletask.HistoryEvent_EntityOperationSignaled{EntityOperationSignaled: &durabletask.EntityOperationSignaledEvent{
			RequestId: request, Operation: b.Operation, Input: unlessEmpty(b.Input), TargetInstanceId: target, ScheduledTime: wire.FromTime(b.ScheduledTime),
		}}
	case *history.EntityOperationCalled:
		call := &durabletask.EntityOperationCalledEvent{RequestId: request, Operation: b.Operation, Input: unlessEmpty(b.Input), TargetInstanceId: target}
		if c := b.Caller; c != nil {
			call.ParentInstanceId, call.ParentExecutionId = wire.FromText(string(c.Instance)), wire.FromText(string(c.Execution))
		} else { // a client calls; SDKs expect a caller
			call.ParentInstanceId, call.ParentExecutionId = wire.FromText("client"), wire.FromText(request)
		}
		m.EventType = &durabletask.HistoryEvent_EntityOperationCalled{EntityOperationCalled: call}
	}
	return m
}

// entityRequestV1 returns the older form of an encoded EntityRequest.
func entityRequestV1(encoded []byte) (*durabletask.EntityBatchRequest, error) {
	var v2 durabletask.EntityRequest
	if err := proto.Unmarshal(encoded, &v2); err != nil {
		return nil, fmt.Errorf("decode the work item: %w", err)
	}
	v1 := &durabletask.EntityBatchRequest{InstanceId: v2.GetInstanceId(), EntityState: v2.GetEntityState()}
	for _, e := range v2.GetOperationRequests() {
		call := e.GetEntityOperationCalled()
		op := &durabletask.OperationRequest{Operation: call.GetOperation(), RequestId: call.GetRequestId(), Input: call.GetInput()}
		if signal := e.GetEntityOperationSignaled(); signal != nil {
			op = &durabletask.OperationRequest{Operation: signal.GetOperation(), RequestId: signal.GetRequestId(), Input: signal.GetInput()}
		}
		v1.Operations = append(v1.Operations, op)
	}
	return v1, nil
}

// batch turns the answer of a worker into results and decisions, or says why it makes no sense. Check the values
// in the decisions with [refuseBatch].
func (it *item) batch(m *durabletask.EntityBatchResult) (history.Batch, error) {
	if oversized.Operations(m) {
		return history.Batch{Results: slices.Repeat([]history.OperationResult{{Failure: failureOf(m.GetFailureDetails())}}, it.Operations)}, nil
	}
	b := history.Batch{State: wire.Payload(m.GetEntityState())}
	for i, r := range m.GetResults() {
		switch {
		case r.GetFailure() != nil:
			b.Results = append(b.Results, history.OperationResult{Failure: failureOf(r.GetFailure().GetFailureDetails())})
		case r.GetSuccess() != nil:
			b.Results = append(b.Results, history.OperationResult{Result: wire.Payload(r.GetSuccess().GetResult())})
		default:
			return b, fmt.Errorf("result %d is neither a success nor a failure", i)
		}
	}
	for i, a := range m.GetActions() {
		e := history.Event{ID: it.Position.LastID + 1 + int32(i)}
		switch {
		case a.GetSendSignal() != nil:
			e.Body = sendSignal(a.GetSendSignal())
		case a.GetStartNewOrchestration() != nil:
			e.Body = startOrchestration(a.GetStartNewOrchestration(), history.ChildInstance(it.Position.Execution, e.ID))
		default:
			return b, fmt.Errorf("action %d is empty, or of an unknown type", a.GetId())
		}
		b.Decided = append(b.Decided, e)
	}
	return b, partition.ValidateBatch(&partition.Record{Entity: &partition.Entity{}}, it.Operations, history.Batch{Results: b.Results})
}

func sendSignal(m *durabletask.SendSignalAction) history.Body {
	return &history.EntityOperationSignaled{
		Target: history.InstanceID(m.GetInstanceId()), Operation: m.GetName(), Input: wire.Payload(m.GetInput()),
		ScheduledTime: timeOf(m.GetScheduledTime()), Trace: wire.Trace(m.GetParentTraceContext()).Clean(),
	}
}

// startOrchestration uses id if the worker has chosen none.
func startOrchestration(m *durabletask.StartNewOrchestrationAction, id history.InstanceID) history.Body {
	if m.GetInstanceId() != "" {
		id = history.InstanceID(m.GetInstanceId())
	}
	return &history.SubOrchestrationInstanceCreated{
		Instance: id, Name: m.GetName(), Version: m.GetVersion().GetValue(), Input: wire.Payload(m.GetInput()), Detached: true,
		ScheduledStart: timeOf(m.GetScheduledTime()), ReplacesEnded: true, Trace: wire.Trace(m.GetParentTraceContext()).Clean(),
	}
}
