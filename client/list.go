package client

import (
	"context"
	"iter"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
)

// Filter selects orchestrations. An orchestration must fit every field that is set; the zero value
// selects all.
//
// Lists and counts by status, name and cause take the same time for any number of instances. Tags, Parent and
// [TagIn] use an index, and read only the instances with that tag or parent; of several, the rarest one sets the
// cost. Failure reads only failed instances. Other fields, and prefixes and ranges of tags, scan the instances,
// newest first.
//
// Give an instance at most 32 tags. One with more is found, but every search by tag in its task hub reads it. Put
// data such as an order number into the ID or a tag, and not into the name of an orchestrator: lists get slower
// with each name, and only 1,000 names have metrics of their own.
//
// WaitsFor finds a wait for an event only in Go, TypeScript and Python, because Microsoft's SDKs do not report it.
type Filter = history.Filter

// Period is a time from From on, and before To. A zero time is no bound.
type Period = history.Period

// GroupBy says how [Client.CountBy] groups orchestrations.
type GroupBy = history.GroupBy

// The groups. An orchestration that waits for two things counts in two groups by cause; one that waits
// for nothing is not counted there.
const (
	ByStatus  = history.GroupByStatus
	ByName    = history.GroupByName
	ByCause   = history.GroupByCause
	ByFailure = history.GroupByFailure
)

// ByTag groups by the value of a tag. A group is named "key=value", or [WithoutTag].
func ByTag(key string) GroupBy { return history.GroupByTag(key) }

// WithoutTag is the group of the orchestrations that lack the tag of [ByTag].
const WithoutTag = history.WithoutTag

// ErrIncomplete: the cluster was upgraded, and not all orchestrations of the old release are in the lists
// yet. The rest of the answer is right.
var ErrIncomplete = api.Errorf(api.CodeUnavailable, "the cluster still lists the orchestrations of an older release; try again in some minutes")

// Page is a part of a list. Its Cursor is for [WithCursor]. It is Incomplete as long as [ErrIncomplete] says.
type Page = api.InstanceList

// ListOption configures [Client.List] and [Client.ListPage].
type ListOption func(*api.ListParams)

// WithPayloads makes the list include inputs, outputs and custom statuses.
func WithPayloads() ListOption {
	return func(r *api.ListParams) { r.Payloads = true }
}

// WithPageSize bounds how many instances a page has. A page has at most 1,000.
func WithPageSize(n int) ListOption {
	return func(r *api.ListParams) { r.Limit = n }
}

// WithCursor continues behind an earlier page. The filter must be the same; only its times may differ.
func WithCursor(cursor string) ListOption {
	return func(r *api.ListParams) { r.Cursor = cursor }
}

// List yields the orchestrations that fit a filter, newest first. An orchestration that fits from the
// beginning of the loop to its end is yielded exactly once. An error ends the loop; the last one may be
// [ErrIncomplete].
func (c *Client) List(ctx context.Context, f Filter, opts ...ListOption) iter.Seq2[Instance, error] {
	return func(yield func(Instance, error) bool) {
		incomplete := false
		for next := opts; ; {
			page, err := c.ListPage(ctx, f, next...)
			if err != nil {
				yield(Instance{}, err)
				return
			}
			for _, in := range page.Instances {
				if !yield(in, nil) {
					return
				}
			}
			incomplete = incomplete || page.Incomplete
			if page.Cursor == "" {
				break
			}
			next = append(opts[:len(opts):len(opts)], WithCursor(page.Cursor))
		}
		if incomplete {
			yield(Instance{}, ErrIncomplete)
		}
	}
}

// ListPage returns a page of the orchestrations that fit a filter, newest first. It has everything that
// was acknowledged before the call.
func (c *Client) ListPage(ctx context.Context, f Filter, opts ...ListOption) (Page, error) {
	p := api.ListParams{Filter: f}
	for _, opt := range opts {
		opt(&p)
	}
	return Do(ctx, c, api.ListInstances, p)
}

// Count returns how many orchestrations fit a filter. The error may be [ErrIncomplete]; then there are at
// least so many.
func (c *Client) Count(ctx context.Context, f Filter) (int64, error) {
	groups, err := c.CountBy(ctx, f, history.NotGrouped)
	return groups[""], err
}

// CountBy counts the orchestrations that fit a filter, in groups. By status, the groups have the names of
// [history.Status]; by cause, they have the form of [Filter].WaitsFor, and by failure that of
// [Filter].Failure. The error may be [ErrIncomplete] together with the counts.
func (c *Client) CountBy(ctx context.Context, f Filter, by GroupBy) (map[string]int64, error) {
	counts, err := Do(ctx, c, api.CountInstances, api.CountParams{Filter: f, By: by})
	if err == nil && counts.Incomplete {
		err = ErrIncomplete
	}
	return counts.Groups, err
}
