package wire

import (
	"reflect"
	"testing"

	"github.com/reprise-run/reprise/history"
)

// A node of release 0.5 knows conditions on tags, but no releases.
func TestAReleaseCannotBeDropped(t *testing.T) {
	for _, want := range []history.Filter{{}, {WaitsFor: "code"}, {Where: []history.TagCondition{{Key: "k", Operator: history.TagIn}}}} {
		want.Release = "v2"
		m := FromFilter(want)
		if got := Filter(m); !reflect.DeepEqual(got, want) {
			t.Errorf("%+v arrives as %+v", want, got)
		}
		m.Release = ""
		rest := Filter(m)
		if _, err := history.ParseWait(rest.WaitsFor); rest.WaitsFor == "" || err == nil {
			t.Errorf("without its release, the filter is valid: %+v", rest)
		}
	}
}

// A program that does not know conditions on tags must get a filter that it refuses.
func TestConditionsCannotBeDropped(t *testing.T) {
	for _, wait := range []string{"", "timer"} {
		want := history.Filter{WaitsFor: wait, Where: []history.TagCondition{{Key: "k", Operator: history.TagIn, Values: []string{"a", ""}}}}
		m := FromFilter(want)
		if got := Filter(m); !reflect.DeepEqual(got, want) {
			t.Errorf("%+v arrives as %+v", want, got)
		}
		m.Where = nil
		rest := Filter(m)
		if _, err := history.ParseWait(rest.WaitsFor); rest.WaitsFor == "" || err == nil {
			t.Errorf("without its conditions, the filter is valid: %+v", rest)
		}
	}
}
