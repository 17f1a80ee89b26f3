package manage

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/internal/manage/scheduled"
	"github.com/reprise-run/reprise/cluster/internal/member/local"
	"github.com/reprise-run/reprise/cluster/internal/member/route"
	"github.com/reprise-run/reprise/cluster/internal/member/rpc"
	"github.com/reprise-run/reprise/history"
)

// EntitiesQuery selects entities of a task hub, and a page of them.
type EntitiesQuery struct {
	Hub history.TaskHub
	// Prefix selects entities by the beginning of their IDs.
	Prefix history.InstanceID
	// From and To select entities that were modified at or after From and before To; zero: no
	// bound.
	From, To time.Time
	// State adds the states to the answer. Transient adds entities without a state.
	State, Transient bool
	// Limit bounds the length of the page; 0: 100.
	Limit int
	// Token is the one of the page before; empty for the first page.
	Token string
}

// EntitiesList is a page of the answer, by partition and ID.
type EntitiesList struct {
	Entities []api.Entity
	// Token asks for the next page; empty on the last page.
	Token string
}

// Pages of a list of entities.
const (
	entitiesPage    = 100
	maxEntitiesPage = 1000
)

// Entities lists entities, one partition after the other. An entity that changes meanwhile
// appears once, in its old or its new state.
func (rs *Runs) Entities(ctx context.Context, q EntitiesQuery) (EntitiesList, error) {
	at, err := rs.parseToken(q.Token)
	if err != nil {
		return EntitiesList{}, err
	}
	l := rs.layouts.Current()
	if l == nil {
		return EntitiesList{}, fmt.Errorf("%w: %w", rpc.ErrUnavailable, rpc.ErrNotReady)
	}
	limit := min(q.Limit, maxEntitiesPage)
	if limit <= 0 {
		limit = entitiesPage
	}
	var list EntitiesList
	size := 0
	for _, p := range l.Partitions { // by ID
		if p.ID < at.partition {
			continue
		}
		req := api.EntitiesRequest{
			Partition: p.ID, Hub: q.Hub, Prefix: q.Prefix, State: q.State, Transient: q.Transient, From: q.From, To: q.To,
		}
		if p.ID == at.partition {
			req.After = at.after
		}
		for {
			req.Limit = limit - len(list.Entities) + 1 // one more tells whether another page follows
			page, err := route.Entities.Read(ctx, rs.router, req)
			if err != nil {
				return EntitiesList{}, fmt.Errorf("list entities of partition %d: %w", p.ID, err)
			}
			for _, e := range page.Entities {
				e.State = scheduled.HideSeed(e.Ref.ID, e.State)
				size += len(e.State) + listItemBytes
				if len(list.Entities) == limit || len(list.Entities) > 0 && size > listBytes {
					list.Token = rs.formatToken(pageToken{p.ID, req.After})
					return list, nil
				}
				list.Entities, req.After = append(list.Entities, e), e.Ref.ID
			}
			if page.Next == "" {
				break
			}
			req.After = page.Next
		}
	}
	return list, nil
}

// pageToken says where a page ended: in a partition, after an ID.
type pageToken struct {
	partition uint32
	after     history.InstanceID
}

// formatToken begins a token with the number of partitions, because a client may outlive a restore into another
// number. The node must have a layout.
func (rs *Runs) formatToken(t pageToken) string {
	partitions := uint16(len(rs.layouts.Current().Partitions))
	b := binary.BigEndian.AppendUint16(binary.BigEndian.AppendUint16(nil, partitions), uint16(t.partition))
	return base64.RawURLEncoding.EncodeToString(append(b, t.after...))
}

// parseToken is the opposite of formatToken. The empty text is the beginning of a list.
func (rs *Runs) parseToken(text string) (pageToken, error) {
	if text == "" {
		return pageToken{}, nil
	}
	b, err := base64.RawURLEncoding.DecodeString(text)
	if err != nil || len(b) < 4 {
		return pageToken{}, fmt.Errorf("%w: the token %q is not one of a list of entities", api.ErrInvalid, text)
	}
	if partitions, l := int(binary.BigEndian.Uint16(b)), rs.layouts.Current(); partitions != 0 && l != nil && partitions != len(l.Partitions) {
		return pageToken{}, fmt.Errorf("%w: the token %q is not one of a cluster with %d partitions; list again from the beginning", api.ErrInvalid, text, len(l.Partitions))
	}
	return pageToken{uint32(binary.BigEndian.Uint16(b[2:])), history.InstanceID(b[4:])}, nil
}

// DescribeEntity reads an entity with what waits for it. An entity that was never used is not an error.
func (rs *Runs) DescribeEntity(ctx context.Context, ref api.InstanceRef) (history.EntityDetail, error) {
	d, err := route.EntityDetail.Invoke(ctx, rs.router, ref)
	d.State = history.JSONPayload(scheduled.HideSeed(ref.ID, history.Payload(d.State)))
	if err != nil || d.Parked == "" && d.QueueLength == 0 {
		return d, err
	}
	e, err := rs.Entity(ctx, api.EntityStatusRequest{Entity: ref})
	d.Causes = e.Causes
	for _, c := range d.Causes {
		if c.Kind == history.WaitsForCode {
			d.Parked = c.Reason
		}
	}
	return d, err
}

// maxRedatedCalls is how often a call gets a new time because the partition finds it too old.
const maxRedatedCalls = 5

// CallEntity runs an operation of an entity, and returns its outcome. The request is repeated until there is one, but
// the operation runs only once. A request without an identity gets one. Errors: [rpc.ErrUnavailable],
// and those of [leader.Leader.Call].
func (rs *Runs) CallEntity(ctx context.Context, req api.CallRequest) (history.OperationResult, error) {
	if req.MessageID != "" {
		if err := rs.router.AwaitLayout(ctx); err != nil {
			return history.OperationResult{}, err
		}
	}
	if req.MessageID != "" && rs.layouts.FormatLevel() < history.CallIDLevel {
		if !strings.HasPrefix(req.MessageID, history.ActivityMessage) {
			return history.OperationResult{}, fmt.Errorf("%w: a call can have a message ID from format level %d on", local.ErrNeedsUpgrade, history.CallIDLevel)
		}
		req.MessageID = "" // the activity must go on working during the upgrade
	}
	if req.Identity.ID != "" {
		return route.Call.Await(ctx, rs.router, req)
	}
	req.Identity = api.RequestIdentity{ID: rand.Text(), Sent: time.Now()}
	for redated := 0; ; redated++ {
		result, err := route.Call.Await(ctx, rs.router, req)
		expired, ok := errors.AsType[*api.ExpiredError](err) // only if no try was executed
		if !ok || redated == maxRedatedCalls {
			return result, err
		}
		req.Identity.Sent = expired.Clock
	}
}
