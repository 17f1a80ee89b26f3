package api

import (
	"context"
	"fmt"

	"github.com/reprise-run/reprise/history"
)

// Call is what a request has besides its fields. In gRPC it is metadata.
type Call struct {
	Hub history.TaskHub
	// Identity is set for each operation that changes something. If the caller has sent none, the node has made one.
	Identity RequestIdentity
	// Run is the run of the instance that the caller means. Empty: whichever has the ID.
	Run   Run
	Trace history.Trace
	// NoPayloads asks for an answer without payloads. [Handlers.Do] removes them, so a handler need not read them.
	NoPayloads bool
}

// Instance returns an instance or an entity in the task hub of the call.
func (c Call) Instance(id history.InstanceID) InstanceRef {
	return InstanceRef{Hub: c.Hub, ID: id.Canonical()}
}

// Handlers are the functions that do operations. Fill them with [Bind]. After that they are safe for concurrent use.
type Handlers map[*Operation]func(ctx context.Context, c Call, request any) (answer any, err error)

// Bind sets the handler of an operation.
func Bind[Request, Answer any](h Handlers, op Op[Request, Answer], handle func(context.Context, Call, Request) (Answer, error)) {
	h[op.Operation] = func(ctx context.Context, c Call, request any) (any, error) { return handle(ctx, c, request.(Request)) }
}

// Do does an operation. The request has the type of its row, and the caller has been admitted.
func (h Handlers) Do(ctx context.Context, op *Operation, c Call, request any) (answer any, err error) {
	if err := Check(request); err != nil {
		return nil, err
	}
	if h[op] == nil {
		return nil, fmt.Errorf("%w: this node has no handler for %s", ErrInvalid, op.Name)
	}
	if answer, err = h[op](ctx, c, request); err == nil && c.NoPayloads {
		answer = WithoutPayloads(answer)
	}
	return answer, err
}
