package family

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
)

func TestCallersShareTheNextSearch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var searches childSearches
		var callers sync.WaitGroup
		asked := make(chan wantedChildren)
		call := func(ctx context.Context, parent history.InstanceID, created history.Period, want error) {
			callers.Go(func() {
				_, err := searches.do(ctx, "hub", wantedChildren{parent: created}, func(_ context.Context, _ history.TaskHub, w wantedChildren) (map[history.InstanceID][]child, error) {
					asked <- w
					return nil, nil
				})
				if !errors.Is(err, want) {
					t.Errorf("%s: got %v, want %v", parent, err, want)
				}
			})
			synctest.Wait()
		}
		at := func(second int64) time.Time { return time.Unix(second, 0) }
		impatient, giveUp := context.WithCancel(t.Context())
		defer giveUp()
		call(t.Context(), "a", history.Period{}, nil)
		call(impatient, "b", history.Period{}, context.Canceled)
		call(t.Context(), "c", history.Period{From: at(1), To: at(3)}, nil)
		call(t.Context(), "c", history.Period{From: at(2), To: at(4)}, nil)
		call(t.Context(), "d", history.Period{From: at(5)}, nil)
		call(t.Context(), "d", history.Period{To: at(6)}, nil)
		for _, want := range []wantedChildren{{"a": {}}, {"b": {}, "c": {From: at(1), To: at(4)}, "d": {}}} {
			if got := <-asked; !maps.Equal(got, want) {
				t.Errorf("searched for %v, want %v", got, want)
			}
			synctest.Wait()
			giveUp()
		}
		if _, forB := (<-asked)["b"]; forB { // the others search again
			t.Error("searched for a caller who has given up")
		}
		go func() {
			for range asked {
			}
		}()
		callers.Wait()
		close(asked)
		if len(searches.latest) > 0 {
			t.Errorf("kept %v", searches.latest)
		}
	})
}

func TestManyParentsDoNotReadALargeHub(t *testing.T) {
	const parents = 2 * maxSingleSearches
	wanted := make(wantedChildren)
	var children []*api.Instance
	for i := range parents {
		id := history.InstanceID(fmt.Sprint(i))
		wanted[id] = history.Period{}
		children = append(children, &api.Instance{Parent: &history.ParentInstance{Instance: id}})
	}
	for _, c := range []struct{ pages, reads int }{{2, 2}, {1000, 2 + parents}} {
		reads := 0
		ts := Trees{List: func(_ context.Context, _ history.TaskHub, f history.Filter, cursor string) (p Page, _ error) {
			reads++
			for i, in := range children { // the length of a cursor is the number of its page
				if f.Parent == in.Parent.Instance || f.Parent == "" && i%c.pages == len(cursor) {
					p.Instances = append(p.Instances, in)
				}
			}
			if f.Parent == "" && len(cursor)+1 < c.pages {
				p.Cursor = cursor + "."
			}
			return p, nil
		}}
		found, err := ts.findChildren(t.Context(), "hub", wanted)
		if err != nil || reads != c.reads {
			t.Errorf("%+v: %d reads, %v", c, reads, err)
		}
		for parent := range wanted {
			if len(found[parent]) != 1 {
				t.Errorf("%+v: parent %s has %d children", c, parent, len(found[parent]))
			}
		}
	}
}
