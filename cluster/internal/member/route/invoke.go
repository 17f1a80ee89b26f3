package route

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/vmihailenco/msgpack/v5"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/internal/member/rpc"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/idle"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/partition/leader"
)

// Request is a kind of request to the leader of an instance's partition.
type Request[Q, A any] struct {
	kind *kind
}

// request declares a [Request].
type request[Q, A any] struct {
	method   peer.Method
	instance func(Q) api.InstanceRef
	// identity lets Invoke give an identity to a request that has none. Every request may be repeated, so
	// this is nil only if a second copy changes nothing.
	identity func(*Q) *api.RequestIdentity
	call     func(*leader.Leader, context.Context, Q) (A, error)
	// refusedWhole is set if each [api.ErrOverloaded] of the leader proves that nothing was done.
	refusedWhole bool
	// refusedAs returns the name by which leaders refuse the request under load. Nil or empty: a node repeats no refusal.
	refusedAs func(Q) string
}

// head is what the router needs to know of one request.
type head struct {
	instance  api.InstanceRef
	identity  *api.RequestIdentity // in the request; nil if it needs none
	refusedAs string               // only while the identity is empty
}

func declare[Q, A any](d request[Q, A]) *Request[Q, A] {
	k := newKind(d.method, d.call)
	k.refusedWhole = d.refusedWhole
	k.head = func(request any) head {
		q := request.(*Q)
		h := head{instance: d.instance(*q)}
		if d.identity != nil {
			if h.identity = d.identity(q); h.identity.ID == "" && d.refusedAs != nil {
				h.refusedAs = d.refusedAs(*q)
			}
		}
		return h
	}
	return &Request[Q, A]{k}
}

// declareUnstored declares a request of which the leader keeps nothing, not even its ID. So it carries no name of a blob.
func declareUnstored[Q, A any](d request[Q, A]) *Request[Q, A] {
	t := declare(d)
	t.kind.storesNothing = true
	return t
}

// DeclareChange declares a request that changes one instance and has no answer, so that it can stand beside its only
// sender. Call it while packages are initialized. head returns the instance, and the identity in the request.
func DeclareChange[Q any](method peer.Method, call func(*leader.Leader, context.Context, Q) error, head func(*Q) (api.InstanceRef, *api.RequestIdentity)) *Request[Q, struct{}] {
	return declare(request[Q, struct{}]{
		method: method, call: noAnswer(call),
		instance: func(q Q) api.InstanceRef { ref, _ := head(&q); return ref },
		identity: func(q *Q) *api.RequestIdentity { _, who := head(q); return who },
	})
}

// maxRedated is how often a request gets a new time because the partition finds it too old.
const maxRedated = 5

// Invoke brings a request to the leader. The Durable Task SDKs send no identities, and most of them repeat no
// call. With an identity from this node, their requests take effect once when the leader changes.
func (t *Request[Q, A]) Invoke(ctx context.Context, r *Router, q Q) (answer A, err error) {
	err = t.kind.invoke(ctx, r, &q, &answer)
	return answer, err
}

func (k *kind) invoke(ctx context.Context, r *Router, q, answer any) error {
	h := k.head(q)
	if h.identity == nil || h.identity.ID != "" {
		return k.invokeAsIs(ctx, r, h, q, answer)
	}
	if h.refusedAs == "" {
		return k.invokeWithIdentity(ctx, r, h, q, answer)
	}
	partition, _ := r.PartitionOf(h.instance)
	key := echoKey{partition, h.instance.Hub, h.refusedAs}
	if err := r.echoes.repeat(key); err != nil {
		r.Refusals.Note(h.instance.Hub, err)
		return err
	}
	err := k.invokeWithIdentity(ctx, r, h, q, answer)
	r.echoes.note(key, err)
	return err
}

// invokeWithIdentity gives a request a new identity, and brings it to the leader.
func (k *kind) invokeWithIdentity(ctx context.Context, r *Router, h head, q, answer any) error {
	who, before := h.identity, *h.identity
	defer func() { *who = before }() // a repetition by await gets another one
	*who = api.RequestIdentity{ID: rand.Text(), Sent: time.Now()}
	for redated := 0; ; redated++ {
		err := k.invokeAsIs(ctx, r, h, q, answer)
		var expired *api.ExpiredError
		if !errors.As(err, &expired) || redated == maxRedated {
			return err
		}
		who.Sent = expired.Clock
	}
}

// invokeAsIs brings a request to the leader unchanged.
func (k *kind) invokeAsIs(ctx context.Context, r *Router, h head, q, answer any) error {
	err := k.send(ctx, r, q, answer)
	if err == nil && !k.storesNothing {
		return r.noteCarried(ctx, h.instance.Hub, api.BlobsIn(q))
	}
	r.Refusals.Note(h.instance.Hub, err)
	return err
}

// waitPatience is how long a request that waits stays at another node before it is sent again.
// It bounds how long a leader keeps the waiters of callers that are gone.
const waitPatience = time.Minute

// Await is Invoke for a request that waits for something. It repeats the request, also to new
// leaders, until there is an answer or ctx is done.
func (t *Request[Q, A]) Await(ctx context.Context, r *Router, q Q) (answer A, err error) {
	err = t.kind.await(ctx, r, &q, &answer)
	return answer, err
}

func (k *kind) await(ctx context.Context, r *Router, q, answer any) error {
	patience := waitPatience
	for repeated := false; ; repeated = true {
		once, cancel := context.WithTimeout(ctx, patience)
		err := k.invoke(once, r, q, answer)
		over := once.Err() != nil && ctx.Err() == nil
		cancel()
		if repeated && errors.Is(err, api.ErrRequestExpired) {
			return api.ErrRequestExpired // without the clock: an earlier try may have been executed
		}
		if repeated {
			err = rpc.AfterUnknownOutcome(err)
		}
		if err == nil || !over {
			return err
		}
		forget(answer)
		if idle.Of(r.ctx) != nil { // each repetition writes to the log, and would keep the node awake
			patience = 10 * min(patience, math.MaxInt64/10)
		}
	}
}

// historyPage is a HistoryPage with encoded events.
type historyPage struct {
	Execution   history.ExecutionID
	Events      []byte
	NextEpisode int64
	Stored      []history.StoredEpisode `msgpack:",omitempty"`
	QueueAge    history.QueueAge        `msgpack:",omitempty"`
	Writer      uint64                  `msgpack:",omitempty"`
	Home        string                  `msgpack:",omitempty"`
}

func encodeHistoryPage(p api.HistoryPage) ([]byte, error) {
	return msgpack.Marshal(historyPage{p.Execution, history.EncodeEvents(p.Events), p.NextEpisode, p.Stored, p.QueueAge, p.Writer, p.Home})
}

func decodeHistoryPage(b []byte) (api.HistoryPage, error) {
	var sent historyPage
	if err := msgpack.Unmarshal(b, &sent); err != nil {
		return api.HistoryPage{}, fmt.Errorf("decode history: %w", err)
	}
	events, err := history.DecodeEvents(sent.Events)
	if err != nil {
		return api.HistoryPage{}, fmt.Errorf("decode history: %w", err)
	}
	return api.HistoryPage{Execution: sent.Execution, Events: events, NextEpisode: sent.NextEpisode, Stored: sent.Stored, QueueAge: sent.QueueAge, Writer: sent.Writer, Home: sent.Home}, nil
}
