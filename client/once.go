package client

import (
	"context"
	"crypto/sha256"
	"fmt"
	"time"

	"github.com/reprise-run/reprise/api"
)

type onceKey struct{}

// Once returns a context in which each change is a copy of an earlier one with the same ID and time, even if another
// process has made that. The copy has no effect, and gets the first answer. Use it for a form that a browser may send
// twice. The ID must be unique, and the time is from before the first copy.
//
// Calls of one operation on one instance count as the same change, whatever their other arguments are. A start needs
// [WithID]. Changes of the cluster, of its nodes and of the settings of a task hub only set a state, and a copy sets
// it again.
//
// The cluster remembers answers for ten minutes from that time. Later, the error is [ErrExpired] and an
// *[api.ExpiredError], whose clock is a time that the cluster accepts. [Client.WithMessageID] lasts for days.
func Once(ctx context.Context, id string, sent time.Time) context.Context {
	return context.WithValue(ctx, onceKey{}, api.RequestIdentity{ID: id, Sent: sent})
}

// withoutOnce is for a call that consists of several changes, each of which is safe to repeat.
func withoutOnce(ctx context.Context) context.Context { return context.WithValue(ctx, onceKey{}, nil) }

// identityOf returns the ID and the time of a change. given says that they come from [Once].
func (c *Client) identityOf(ctx context.Context, what call, now time.Time) (id string, sent time.Time, given bool) {
	who, given := ctx.Value(onceKey{}).(api.RequestIdentity)
	if !given {
		return api.NewID(), c.firstSent(now), false
	}
	sum := sha256.Sum256(fmt.Appendf(nil, "%q %q %q %q", who.ID, c.config.hub, what.info.Operation, what.info.Instance))
	return fmt.Sprintf("%x", sum[:16]), who.Sent, true
}
