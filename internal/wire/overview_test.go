package wire

import (
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/reprise-run/reprise/history"
)

func TestOverviewRoundTrip(t *testing.T) {
	o := history.Overview{
		ByStatus: map[string]int64{"Running": 7}, MoreTroubles: 2, Waits: []history.WaitCount{{WaitsFor: "timer", Count: 3}},
		LastHour: []history.Minute{{
			Start: time.Unix(60, 0).UTC(), Coverage: history.CoverageFull, Started: 1, Completed: 2, Failed: 3, Waiting: 4, TotalSeconds: 6, LongestSeconds: 5,
		}},
		Troubles: []history.Trouble{{
			Kind: "a", Title: "b", Detail: "c", Name: "d", Version: "e", Recorded: "f", Decided: "g", Site: "h", Count: 4, AtLeast: true,
			Code: "no-key", Subject: "0a", NeedsPerson: true,
			Oldest: time.Unix(5, 0).UTC(), Example: "i", Entities: true, Filter: history.Filter{TopLevel: true}, Exact: true,
		}},
	}
	if got := Overview(FromOverview(o)); !reflect.DeepEqual(got, o) {
		t.Errorf("got %+v, want %+v", got, o)
	}
	uses := []history.CodeUse{{Name: "a", Version: "b", Open: 9, Parked: 1, AtLeast: true, Edition2: 3, NoEdition: 4, Schedules: 2}}
	if got := CodeInUse(FromCodeInUse(uses)); !slices.Equal(got, uses) {
		t.Errorf("got %+v, want %+v", got, uses)
	}
}
