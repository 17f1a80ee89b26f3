package door

import "context"

type gateKey struct{}

// WithKeyGate returns a context in which [PassKeyGate] calls wait. With nil, it does nothing.
// So the runner of a local activity can hold a function that asks for its idempotency key.
func WithKeyGate(ctx context.Context, wait func()) context.Context {
	return context.WithValue(ctx, gateKey{}, wait)
}

// PassKeyGate returns when the key of the attempt may be used.
func PassKeyGate(ctx context.Context) {
	if wait, _ := ctx.Value(gateKey{}).(func()); wait != nil {
		wait()
	}
}
