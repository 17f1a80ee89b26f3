package internalapi

import "context"

type keyWaitKey struct{}

// WithKeyWait returns a context in which [AwaitKey] calls wait. With nil, it does nothing.
// So the runner of a local activity can hold a function that asks for its idempotency key.
func WithKeyWait(ctx context.Context, wait func()) context.Context {
	return context.WithValue(ctx, keyWaitKey{}, wait)
}

// AwaitKey returns when the key of the attempt may be used.
func AwaitKey(ctx context.Context) {
	if wait, _ := ctx.Value(keyWaitKey{}).(func()); wait != nil {
		wait()
	}
}
