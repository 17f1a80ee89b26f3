package manage

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/builtin"
	"github.com/reprise-run/reprise/internal/shell"
)

// UnhandledQuery selects what nobody has handled in a task hub, and a page of it.
type UnhandledQuery struct {
	Hub    history.TaskHub
	Filter history.UnhandledFilter
	// Token is the one of the page before; empty for the first page.
	Token string
}

// Unhandled lists one kind after the other. The items of one ID and kind come together. A page may be empty, and still
// have a token. Errors: [rpc.ErrUnavailable], [api.ErrInvalid].
func (rs *Runs) Unhandled(ctx context.Context, q UnhandledQuery) (list FailedSignalsList, _ error) {
	kinds, err := kindsToList(&q.Filter)
	if err != nil {
		return list, fmt.Errorf("%w: %w", api.ErrInvalid, err)
	}
	var token string
	if q.Token != "" {
		kind, rest, _ := strings.Cut(q.Token, ".")
		i := slices.Index(kinds, history.UnhandledKind(kind))
		if i < 0 {
			return list, fmt.Errorf("%w: the token is not one of this list", api.ErrInvalid)
		}
		kinds, token = kinds[i:], rest
	}
	size := 0
	for _, kind := range kinds {
		if len(list.Signals) >= entitiesPage || size >= listBytes {
			list.Token = string(kind) + "."
			break
		}
		page, err := rs.unhandledOfKind(ctx, q, kind, token)
		if err != nil {
			return FailedSignalsList{}, err
		}
		for _, u := range page.Signals {
			if f := q.Filter; (f.ID == "" || u.Entity == f.ID) && (f.Until.IsZero() || !u.Time.After(f.Until)) {
				u.Kind, size = kind, size+len(u.Input)+u.Failure.Bytes()
				list.Signals = append(list.Signals, u)
			}
		}
		if token = page.Token; token != "" {
			list.Token = string(kind) + "." + token
			break
		}
	}
	return list, nil
}

// kindsToList returns the kinds that a filter can select. It gives the names of entities in the filter their stored form.
func kindsToList(f *history.UnhandledFilter) ([]history.UnhandledKind, error) {
	for _, kind := range f.Kinds {
		if err := kind.Check(); err != nil {
			return nil, err
		}
	}
	id, validate := &f.IDPrefix, func(history.InstanceID) error { return nil }
	switch {
	case f.ID != "" && f.IDPrefix != "":
		return nil, errors.New("want an ID or a prefix, not both")
	case f.ID.IsEntity():
		id, validate = &f.ID, history.ValidateEntityID
	case f.ID != "":
		id, validate = &f.ID, history.ValidateOrchestrationID
	}
	*id = id.Canonical()
	return slices.DeleteFunc(history.UnhandledKinds(), func(kind history.UnhandledKind) bool {
		return len(f.Kinds) > 0 && !slices.Contains(f.Kinds, kind) || *id != "" && id.IsEntity() != (kind == history.UnhandledSignal)
	}), validate(*id)
}

// unhandledOfKind returns a page of the items of one kind.
func (rs *Runs) unhandledOfKind(ctx context.Context, q UnhandledQuery, kind history.UnhandledKind, token string) (FailedSignalsList, error) {
	switch {
	case kind == history.UnhandledCheck:
		return rs.stepsToCheck(ctx, q, token)
	case kind == history.UnhandledUnread && rs.layouts.FormatLevel() < history.UnhandledLevel:
		return FailedSignalsList{}, nil
	}
	return rs.FailedSignals(ctx, FailedSignalsQuery{
		Hub: q.Hub, Prefix: cmp.Or(q.Filter.ID, q.Filter.IDPrefix), Token: token,
		Events: kind == history.UnhandledEvent, unread: kind == history.UnhandledUnread, exact: q.Filter.ID != "",
	})
}

// stepsToCheck returns a page of the steps whose effects a person must check.
func (rs *Runs) stepsToCheck(ctx context.Context, q UnhandledQuery, cursor string) (list FailedSignalsList, err error) {
	var runs InstancesList
	if q.Filter.ID == "" {
		filter := history.Filter{WaitsFor: history.WaitsForCheck.String(), IDPrefix: q.Filter.IDPrefix}
		runs, err = rs.Instances(ctx, InstancesQuery{Hub: q.Hub, Filter: filter, Cursor: cursor})
	} else if in, missing := rs.Status(ctx, api.StatusRequest{Instance: api.InstanceRef{Hub: q.Hub, ID: q.Filter.ID}}); !errors.Is(missing, api.ErrNotFound) {
		runs.Instances, err = []*api.Instance{&in}, missing
	}
	for _, in := range runs.Instances {
		where := ""
		if builtin.IsPart(in.Name) && in.Parent != nil {
			where = "; for its input, see " + shell.Join([]string{"reprise", "batch", "failed", string(in.Parent.Instance)})
		}
		for _, step := range in.ToCheck {
			list.Signals = append(list.Signals, history.Unhandled{
				Entity: in.Ref.ID, Operation: step.Step, Time: cmp.Or(step.Time, in.Created), More: step.More,
				Failure: &history.Failure{Type: string(step.Cause), Message: step.String() + where},
			})
		}
	}
	list.Token = runs.Cursor
	return list, err
}
