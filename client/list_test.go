package client

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/history"
)

// listNode is the part of a fakeNode that lists orchestrations as a node of release 0.6 does.
type listNode struct {
	reprisev1.UnimplementedListServiceServer
	lists []*reprisev1.ListInstancesRequest
	// pages are the answers; the cursor is the number of the next one.
	pages []*reprisev1.ListInstancesResponse
}

func (n *listNode) ListInstances(_ context.Context, m *reprisev1.ListInstancesRequest) (*reprisev1.ListInstancesResponse, error) {
	n.lists = append(n.lists, m)
	i := 0
	_, _ = fmt.Sscan(m.GetCursor(), &i) // without a cursor, it is the first page
	return n.pages[i], nil
}

func (n *listNode) CountInstances(context.Context, *reprisev1.CountInstancesRequest) (*reprisev1.CountInstancesResponse, error) {
	return &reprisev1.CountInstancesResponse{Groups: map[string]int64{"": 4}, Incomplete: true}, nil
}

// TestList: the loop reads all pages, also behind an empty one, with the same filter. In the end it says
// that the list is incomplete.
func TestList(t *testing.T) {
	page := func(cursor string, ids ...string) *reprisev1.ListInstancesResponse {
		m := &reprisev1.ListInstancesResponse{Cursor: cursor, Incomplete: cursor == "1"}
		for _, id := range ids {
			m.Instances = append(m.Instances, &reprisev1.GetInstanceDetailResponse{State: &durabletask.OrchestrationState{InstanceId: id}})
		}
		return m
	}
	n := &fakeNode{listNode: listNode{pages: []*reprisev1.ListInstancesResponse{page("1", "a", "b"), page("2"), page("", "c")}}}
	c := connect(t, []*fakeNode{n})
	filter := Filter{Status: []history.Status{history.Failed}, Name: "order"}
	var got []history.InstanceID
	var last error
	for in, err := range c.List(t.Context(), filter, WithPageSize(2), WithPayloads()) {
		if last = err; err == nil {
			got = append(got, in.ID)
		}
	}
	if !slices.Equal(got, []history.InstanceID{"a", "b", "c"}) || !errors.Is(last, ErrIncomplete) {
		t.Errorf("listed %q, and then %v", got, last)
	}
	for _, m := range n.lists {
		f := m.GetFilter()
		if len(f.GetStatus()) != 1 || f.GetName() != "order" || m.GetLimit() != 2 || !m.GetPayloads() {
			t.Errorf("asked for %v", m)
		}
	}
	if total, err := c.Count(t.Context(), filter); total != 4 || !errors.Is(err, ErrIncomplete) {
		t.Errorf("counted %d, %v", total, err)
	}
	filter.Created.From = time.Unix(7, 0) // the older message would drop it
	_, listErr := c.ListPage(t.Context(), filter)
	if _, err := c.Count(t.Context(), filter); !errors.Is(err, ErrNotSupported) || !errors.Is(listErr, ErrNotSupported) {
		t.Errorf("with another condition: %v and %v", listErr, err)
	}
}
