package wire

import (
	"reflect"
	"testing"

	"github.com/reprise-run/reprise/history"
)

func TestWorkers(t *testing.T) {
	want := []history.Worker{{ID: "without a filter"}, {
		ID: "1", Name: "w", Agent: "js", Node: "n", Hub: "shop", Connected: at, Answered: at.Add(1), Disconnected: at.Add(2), Filter: &history.WorkFilter{{"o": {"2"}}, {"a": nil}, {}},
		Limits: [...]int{4, 5, 6}, Running: [...]int{1, 2, 3},
	}, {
		ID: "in Go", Names: &[history.WorkKinds][]string{{"B", "a"}, {"c"}, nil},
		Go: &history.GoWorker{
			Process: "p", Program: "1.7", Code: "c", Release: "0.4", Labels: map[string]string{"gpu": "yes"},
			Versions: []string{"a@2"}, Withheld: map[string]string{"@e": "why"}, Stopping: true,
		},
	}}
	if got := Workers(FromWorkers(want)); !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v\nwant %+v", got, want)
	}
}
