package client

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"

	reprise "github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/chans"
	"github.com/reprise-run/reprise/internal/codecs"
	"github.com/reprise-run/reprise/internal/wire"
	"github.com/reprise-run/reprise/internal/wiretext"
)

const (
	// attemptTimeout limits an attempt of a call that is answered at once, in case the node
	// has stopped or is unreachable. See [attemptLimit] for slow links.
	attemptTimeout = 5 * time.Second
	// The pauses between attempts double, from firstPause to longestPause.
	firstPause, longestPause = 10 * time.Millisecond, time.Second
	// leaderTimeout is how long a node looks for the leader of a partition in one attempt. It
	// is less than attemptTimeout, so that the client learns that there is none.
	leaderTimeout = 4 * time.Second
	// taken is how long an attempt must last to count as accepted by a node. After such an
	// attempt the time of [WithPatience] starts again.
	taken = time.Second
	// takenAfterCheck is that time if a node has just answered at the address. It is shorter than any
	// idle timeout of a proxy.
	takenAfterCheck = taken / 4
)

// attempt is one try of a call on one node.
type attempt func(ctx context.Context, conn *grpc.ClientConn, opts ...grpc.CallOption) error

// call describes a call to [Client.do].
type call struct {
	what phrase // for errors: `start "order-42"`
	slot history.Slot
	// identity is set for calls that change something: they carry a request ID.
	identity bool
	// message is set for calls that can have a message ID.
	message bool
	// long is set for calls that wait; their attempts have no time limit.
	long bool
	// scheduled is set for a start at a later time, which a backlog does not refuse.
	scheduled bool
	// info describes the call for interceptors.
	info *Call
}

// phrase is a text that is formatted only when an error needs it.
type phrase struct {
	format string
	args   []any
}

func (p phrase) String() string { return wiretext.Brief(fmt.Sprintf(p.format, p.args...)) }

// withPayloadName gives a *[reprise.PayloadError] the name of its value. Calls that succeed need not format that.
func withPayloadName(err error, format string, args ...any) error {
	if bad, ok := errors.AsType[*reprise.PayloadError](err); ok {
		bad.What = fmt.Sprintf(format, args...)
	}
	return err
}

// general returns a call that concerns no single instance. The text is for errors.
func (c *Client) general(operation, text string, args ...any) call {
	return call{what: phrase{text, args}, info: &Call{Operation: operation, TaskHub: c.config.hub}}
}

// reads returns a call that changes nothing of an instance. The text is for errors.
func (c *Client) reads(id history.InstanceID, operation, text string, args ...any) call {
	return call{
		what: phrase{text, args}, slot: history.SlotOf(c.config.hub, id),
		info: &Call{Operation: operation, TaskHub: c.config.hub, Instance: id},
	}
}

// changes returns a call that changes something of an instance.
func (c *Client) changes(id history.InstanceID, operation, text string, args ...any) call {
	what := c.reads(id, operation, text, args...)
	what.identity = true
	return what
}

// ask calls a method of a gRPC service, and repeats that if necessary.
func ask[Service, Request, Answer any](
	ctx context.Context, c *Client, what call, service func(grpc.ClientConnInterface) Service,
	method func(Service, context.Context, *Request, ...grpc.CallOption) (*Answer, error), req *Request,
) (answer *Answer, err error) {
	err = c.do(ctx, what, func(ctx context.Context, conn *grpc.ClientConn, opts ...grpc.CallOption) (err error) {
		answer, err = method(service(conn), ctx, req, opts...)
		return err
	})
	return answer, err
}

// encode encodes a value of the caller. The text names it in errors.
func (c *Client) encode(v any, text string, args ...any) (history.Payload, error) {
	payload, err := reprise.EncodePayload(c.config.codec, "", v)
	if codecs.IsTransient(err) { // the value may be valid
		return nil, withPayloadName(err, text, args...)
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrInvalid, withPayloadName(err, text, args...))
	}
	return payload, nil
}

// failed adds what the call does to an error, unless the node's text begins with that.
func (c call) failed(err error) error {
	if strings.HasPrefix(err.Error(), c.what.String()+": ") {
		return err
	}
	return fmt.Errorf("%s: %w", c.what, err)
}

// repeat makes attempts until one succeeds or fails for good; see the package comment.
func (c *Client) repeat(ctx context.Context, what call, try attempt) error {
	if err := ctx.Err(); err != nil {
		return fmt.Errorf("%s: %w", what.what, err)
	}
	if err := c.check(what); err != nil {
		return fmt.Errorf("%s: %w: %w", what.what, ErrInvalid, err)
	}
	r := &repetition{Client: c, call: what, since: c.config.now()}
	var sent time.Time
	if what.identity {
		r.id, sent, r.copied = c.identityOf(ctx, what, r.since)
	}
	r.stamped = c.stamped(ctx, what, r.id, sent)
	for pause := firstPause; ; pause = min(2*pause, longestPause) {
		if err := r.awaitThrottle(ctx); err != nil {
			return err
		}
		l, err := r.next()
		if err != nil {
			return what.failed(err)
		}
		r.token, _ = c.config.token.get() // an error comes again from the attempt
		e := r.try(l, try)
		if e.err == nil {
			return nil
		}
		if err := r.learn(ctx, l, e); err != nil {
			return err
		}
		if e.refusal != nil {
			r.backOff(e.refusal)
			continue
		}
		if r.accepted(e) {
			r.since, r.waiting, r.candidates, pause = c.config.now(), waitingTime{}, nil, firstPause
		} else if !what.long && e.lasted > attemptTimeout {
			r.since = r.since.Add(e.lasted - attemptTimeout) // a slow transfer must leave time for another one
		}
		r.leaderless, r.cut = e.leaderless, what.long && e.unexplained && (e.reached || r.cut)
		if err := r.rest(ctx, pause, l.address, e); err != nil {
			return err
		}
	}
}

// repetition is the state of a call between its attempts.
type repetition struct {
	*Client
	call
	id         string          // of the request
	copied     bool            // another call may have had the same ID; see [Once]
	stamped    context.Context // of the next attempt
	candidates []*link         // nodes to try next, best first
	since      time.Time       // since when no node could answer
	met        bool            // a node was reached
	tls        bool            // so far, all nodes of this round have failed with ErrTLS
	unsure     bool            // an attempt may have had an effect, or may still have one
	waiting    waitingTime     // zero: the call has not met an overload
	leaderless bool            // the last node found no leader
	cut        bool            // the last attempt of a long call ended without a word from a node
	token      string          // of the last attempt
	fromFunc   *atomic.Value   // has that token instead, with [WithTokenFrom]
	askedAgain bool            // that function has replaced the token of the attempt before
}

// next returns the link to try.
func (r *repetition) next() (_ *link, err error) {
	for len(r.candidates) > 0 && r.candidates[0].learned() && !r.candidates[0].ready() {
		r.candidates = r.candidates[1:] // it was lost during earlier attempts
	}
	if len(r.candidates) == 0 {
		r.tls = true
		if r.candidates, err = r.nodes.candidates(r.slot); err != nil {
			return nil, err
		}
	}
	l := r.candidates[0]
	r.candidates = r.candidates[1:]
	return l, nil
}

// try makes the next attempt. A proxy cuts a wait in the same way whether it is idle or no node is behind
// the proxy. So after a cut, a node must answer before the call waits again.
func (r *repetition) try(l *link, try attempt) ending {
	if r.cut {
		if e := r.attempt(r.stamped, l, call{}, checkHealth); e.again {
			e.undone, e.lasted = true, 0
			return e
		}
	}
	return r.attempt(r.notingToken(r.stamped), l, r.call, try)
}

// accepted reports whether a node was working on a long call until its attempt failed.
func (r *repetition) accepted(e ending) bool {
	if !r.long || !e.reached {
		return false
	}
	if e.leaderless && r.leaderless {
		// An attempt that lasted clearly longer than a search had a leader in between. A search can overrun a little.
		return e.lasted >= r.searchTime()+2*taken
	}
	return e.lasted >= taken || r.cut && e.unexplained && e.lasted >= takenAfterCheck
}

// learn evaluates a failed attempt. It returns an error if there must be no further attempt.
func (r *repetition) learn(ctx context.Context, l *link, e ending) error {
	r.met = r.met || e.reached
	r.tls = r.tls && errors.Is(e.err, ErrTLS)
	if errors.Is(e.err, ErrNotSupported) && slices.ContainsFunc(r.candidates, (*link).ready) {
		return nil // during an upgrade, another node may know the call
	}
	r.unsure = r.unsure || !e.undone
	if ctx.Err() != nil && !r.met {
		return fmt.Errorf("%s: %w: %s: %w", r.what, ErrUnavailable, l.address, e.err)
	}
	switch {
	case !e.clock.IsZero() && r.copied:
		return r.call.failed(&callError{e.err.Error(), errors.Join(e.err, &api.ExpiredError{Clock: e.clock})})
	case !e.clock.IsZero() && !r.unsure:
		// The partition's clock is ahead of ours, and no attempt had an effect. So the
		// request can start again with the partition's time.
		r.stamped = r.Client.stamped(ctx, r.call, r.id, e.clock)
		r.candidates = append([]*link{l}, r.candidates...)
	case r.hasNewToken(ctx, e), e.noIssuer && r.config.now().Sub(r.since) < r.config.patience:
		r.candidates = append([]*link{l}, r.candidates...)
	case r.identity && r.unsure && (errors.Is(e.err, ErrDenied) || errors.Is(e.err, ErrUnauthenticated) || errors.Is(e.err, ErrNotSupported)):
		return r.call.failed(expiredBy(e.err))
	case e.refusal != nil: // the node works, and the route is right
	case !e.again && ctx.Err() != nil:
		return r.withDoubt(r.call.failed(e.err))
	case !e.again, r.tls && len(r.candidates) == 0:
		return r.call.failed(e.err)
	default:
		r.nodes.failed(l.address, r.slot)
	}
	return nil
}

// rest waits before the next attempt. It returns an error if the time of [WithPatience] is
// over or ctx is done.
func (r *repetition) rest(ctx context.Context, pause time.Duration, address string, e ending) error {
	if r.config.now().Sub(r.since) >= r.config.patience {
		return fmt.Errorf("%s: %w for %v; last answer from %s: %w", r.what, ErrUnavailable, r.config.patience, address, e.err)
	}
	if chans.Sleep(ctx, pause/2+rand.N(pause)) {
		return nil
	}
	switch {
	case !r.met:
		return fmt.Errorf("%s: %w: %w; last answer from %s: %w", r.what, ErrUnavailable, context.Cause(ctx), address, e.err)
	case r.long && e.reached: // the node was waiting, and only reports that ctx is done
		return r.withDoubt(fmt.Errorf("%s: %w", r.what, context.Cause(ctx)))
	}
	return r.withDoubt(fmt.Errorf("%s: %w; last answer from %s: %v", r.what, context.Cause(ctx), address, e.err))
}

// withDoubt completes the error of a call whose context has ended, which does not take back what a node has received.
func (r *repetition) withDoubt(err error) error {
	if !r.identity || !r.unsure || r.copied {
		return err
	}
	return fmt.Errorf("%w; the call may have taken effect, so check that before you repeat it", err)
}

// searchTime returns how long a node looks for the leader of a partition in one attempt.
func (c *Client) searchTime() time.Duration {
	return max(min(leaderTimeout, c.config.patience), time.Millisecond)
}

// stamped returns a context with the metadata of a call. For a call that changes something,
// that is also a request ID and the time when the call was first sent.
func (c *Client) stamped(ctx context.Context, what call, id string, sent time.Time) context.Context {
	md := append(make([]string, 0, 10), "taskhub", wiretext.FromHub(c.config.hub), api.LeaderTimeoutKey, c.searchTime().String())
	if isDispensable(ctx) {
		md = append(md, api.DispensableKey, "true")
	}
	if c.noPayloads {
		md = append(md, api.NoPayloadsKey, "true")
	}
	if c.borrowed || reprise.AttemptWithoutKey(ctx).TaskHub != "" {
		md = append(md, api.ByActivityKey, "true")
	}
	if c.plainOnPurpose(ctx) {
		md = append(md, wire.PlainOnPurpose, "true")
	}
	if c.run != "" {
		md = append(md, api.RunKey, string(c.run))
	}
	if what.identity {
		md = append(md, api.RequestIDKey, id)
		md = append(md, api.RequestTimeKey, strconv.FormatInt(sent.UnixNano(), 10))
	}
	if c.decrypts != nil {
		ctx = context.WithValue(ctx, decryptsKey{}, c.decrypts)
	}
	ctx = metadata.NewOutgoingContext(ctx, nil) // the metadata of the caller is not for the cluster
	return context.WithValue(metadata.AppendToOutgoingContext(ctx, md...), stampKey{}, md)
}

// ending is how an attempt ended.
type ending struct {
	reached     bool          // a node or a proxy answered
	unexplained bool          // it failed, and no node said why
	lasted      time.Duration // is set if it failed
	answer
}

// attempt makes one attempt.
func (c *Client) attempt(ctx context.Context, l *link, what call, try attempt) ending {
	one, began, timeout := ctx, c.config.now(), min(attemptTimeout, max(c.config.patience, time.Millisecond))
	if !what.long {
		var limit *attemptLimit
		one, limit = limitAttempt(ctx, l, timeout)
		defer limit.end()
	}
	var trailer metadata.MD
	var node peer.Peer
	err := try(one, l.conn, grpc.Trailer(&trailer), grpc.Peer(&node))
	if err == nil {
		l.answered()
		return ending{reached: true}
	}
	e := ending{
		reached: node.Addr != nil, unexplained: len(trailer.Get(api.ErrorKey)) == 0,
		lasted: c.config.now().Sub(began), answer: classify(ctx, err, trailer),
	}
	if one.Err() != nil && ctx.Err() == nil {
		e.answer = answer{err: &callError{fmt.Sprintf("no answer within %v", timeout), ErrUnavailable}, again: true}
		l.suspect.Store(true)
	}
	e.undone = e.undone || !e.reached
	if !e.reached && e.again && !l.learned() {
		if text := c.tlsDiffers(one, l.address, e.err); text != "" {
			e.err = &callError{text, ErrTLS}
		}
	}
	return e
}
