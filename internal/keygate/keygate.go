package keygate

import "context"

type gateKey struct{}

// With returns a context in which [Pass] calls wait. With nil, it does nothing.
func With(ctx context.Context, wait func()) context.Context {
	return context.WithValue(ctx, gateKey{}, wait)
}

// Pass returns when the key of the attempt may be used.
func Pass(ctx context.Context) {
	if wait, _ := ctx.Value(gateKey{}).(func()); wait != nil {
		wait()
	}
}
