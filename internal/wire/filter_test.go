package wire

import (
	"reflect"
	"testing"

	"github.com/reprise-run/reprise/history"
)

// The client of release 0.6 puts marks before the wait. A filter means the same with and without them.
func TestFilter(t *testing.T) {
	where := []history.TagCondition{{Key: "k", Operator: history.TagIn, Values: []string{"a", ""}}}
	for marks, want := range map[string]history.Filter{
		"by-release:": {Release: "v2"}, "tag-conditions:": {Where: where}, "by-release:tag-conditions:": {Release: "v2", Where: where},
	} {
		for _, want.WaitsFor = range []string{"", "timer"} {
			for _, marks := range []string{"", marks} {
				m := FromFilter(want)
				m.WaitsFor = marks + m.WaitsFor
				if got := Filter(m); !reflect.DeepEqual(got, want) {
					t.Errorf("with the marks %q, %+v arrives as %+v", marks, want, got)
				}
			}
		}
	}
}
