package family

import (
	"context"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/internal/member/route"
	"github.com/reprise-run/reprise/history"
)

// Trees works on the trees of a cluster. It is safe for concurrent use once its fields are set.
type Trees struct {
	Reader
	// List returns the page of a list that begins at a cursor; empty: the first page.
	List func(ctx context.Context, hub history.TaskHub, filter history.Filter, cursor string) (Page, error)
	// ListBelow is like List for the runs that know an instance as an ancestor above their parent.
	ListBelow func(ctx context.Context, of api.InstanceRef, created history.Period, cursor string) (Page, error)
	Router    *route.Router

	childSearches childSearches
	reaches       reaches
}

// Reader reads instances of any partition, with the errors of [leader.Leader]. Calls overlap.
type Reader interface {
	Status(context.Context, api.StatusRequest) (api.Instance, error)
	History(context.Context, api.HistoryRequest) (api.HistoryPage, error)
}

// Page is a part of a list of orchestrations.
type Page struct {
	Instances  []*api.Instance
	Cursor     string // empty: this is the last page
	Incomplete bool   // orchestrations of an older release are not listed yet
}
