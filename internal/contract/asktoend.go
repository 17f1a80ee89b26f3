package contract

import "context"

// AskToEnd cancels the context of an attempt whose result is still wanted. The attempt then lasts until its function
// returns, host is done, or giveUp is called. Call giveUp at the end of the attempt, too.
func AskToEnd(host context.Context, cancel context.CancelCauseFunc, cause error) (giveUp context.CancelCauseFunc) {
	wanted, giveUp := context.WithCancelCause(host)
	cancel(&cancelRequest{cause, wanted.Done()})
	return giveUp
}

// AskedToEnd reports whether [AskToEnd] has ended ctx. If so, givenUp is closed when the result is not wanted any more.
func AskedToEnd(ctx context.Context) (givenUp <-chan struct{}, asked bool) {
	if r, ok := context.Cause(ctx).(*cancelRequest); ok {
		return r.givenUp, true
	}
	return nil, false
}

// cancelRequest travels as the cause of the context, so that other attempts pay nothing for it.
type cancelRequest struct {
	error
	givenUp <-chan struct{}
}

func (r *cancelRequest) Unwrap() error { return r.error }
