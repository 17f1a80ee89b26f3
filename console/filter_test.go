//go:build long

package console

import (
	"net/url"
	"reflect"
	"strings"
	"testing"
)

func TestTypedFilters(t *testing.T) {
	const berlin = "&zone=Europe/Berlin"
	for typed, want := range map[string]string{
		"status=Cancelled,+failed&waits-for=Event:Go":      "status canceled,failed; waits for event:Go",
		"created-after=2027-01-31+08:00:00":                "created after 2027-01-31T08:00:00Z",
		"created-after=2027-01-31+08:00:00" + berlin:       "created after 2027-01-31T07:00:00Z",
		"created-after=2027-01-31" + berlin:                "created after 2027-01-31T00:00:00Z",
		"created-after=Sun+2027-01-31+08:00:00+JST":        "created after 2027-01-30T23:00:00Z",
		"created-after=2026-10-25+02:30:00" + berlin:       "exists twice",
		"created-after=2027-01-31+08:00&zone=Nowhere/Town": "add an offset",
		"created-after=01/02/2026":                         "is neither a time",
	} {
		query, err := url.ParseQuery(typed)
		if err != nil {
			t.Fatal(err)
		}
		f, err := parseFilter(query)
		if got := describeFilter(f); err == nil && got != want || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s is %q, %v; want %q", typed, got, err, want)
		}
	}
}

// The link to a job selects what the list has shown.
func FuzzFilter(f *testing.F) {
	f.Add("status=Cancelled,+failed&waits-for=Event:Go&tag=a%3Db%3Dc&top-level=on&where=a+in+b,c&where=&where=n>1")
	f.Add("created-after=2027-01-31+08:00&zone=Asia/Tokyo&changed-before=1w&completed-after=0000-01-01")
	f.Fuzz(func(t *testing.T, raw string) {
		query, err := url.ParseQuery(raw)
		if err != nil {
			return
		}
		want, err := parseFilter(query)
		if err != nil {
			return
		}
		got, err := parseFilter(filterQuery(want))
		for name, at := range timesOf(&want) {
			*at, *timesOf(&got)[name] = at.UTC(), timesOf(&got)[name].UTC()
		}
		if err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%q is %+v, but its link is %+v, %v", raw, want, got, err)
		}
	})
}
