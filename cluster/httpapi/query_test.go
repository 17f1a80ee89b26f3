//go:build long

package httpapi

import (
	"fmt"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise/history"
)

func TestQueryValues(t *testing.T) {
	when := func(q *query) any { return q.time("v").Format(time.RFC3339) }
	statuses := func(q *query) any { return q.statuses("v") }
	flag := func(q *query) any { return q.flag("v", true) }
	count := func(q *query) any { return q.count("v") }
	seconds := func(q *query) any { return q.seconds("v") }
	const noon, refused = "2026-03-01T12:00:00Z", ""
	for _, c := range []struct {
		read      func(*query) any
		raw, want string
	}{
		{when, "2026-03-01%2012:00:00", noon},
		{when, "2026-03-01+12:00", noon},
		{when, "2026-03-01T14:00:00+02:00", noon},
		{when, "2026-03-01T14:00:00%2B0200", noon},
		{when, "2026-03-01%2014:00:00.000+02", noon},
		{when, "2026-03-01%2014:00%20+0200", noon},
		{when, "2026-03-01+07:00-05:00", noon},
		{when, "1-01-01T00:00:00.000000Z", "1970-01-01T00:00:01Z"},
		{when, "01/02/2026", refused},
		{when, "7d", refused},
		{when, "+", refused},
		{statuses, "0,1,2,3,4,5,6,7", "[Running Completed ContinuedAsNew Failed Canceled Terminated Pending Suspended]"},
		{statuses, "Cancelled,+failed&v=3", "[Canceled Failed]"},
		{statuses, "8", refused},
		{statuses, "-1", refused},
		{statuses, "259", refused},
		{flag, "No", "false"},
		{flag, "maybe", refused},
		{count, "0100", "100"},
		{count, "-1", refused},
		{seconds, "1.5", "1.5s"},
		{seconds, "2m", "2m0s"},
		{seconds, "1d", "10m0s"},
		{seconds, "-1s", refused},
	} {
		q, err := parseQuery("v=" + c.raw)
		if err != nil {
			t.Fatal(err)
		}
		if got := fmt.Sprint(c.read(q)); (q.err != nil) != (c.want == refused) || q.err == nil && got != c.want {
			t.Errorf("%s is %s, %v; want %q", c.raw, got, q.err, c.want)
		}
	}
}

// A time means the same whether or not its + is escaped. A parameter that a purge accepts always narrows it.
func FuzzQuery(f *testing.F) {
	f.Add("runtimeStatus=3,+Cancelled&createdTimeTo=2026-03-01+12:00+01", uint32(1772366400), int8(4))
	f.Add("runtimeStatus=%C2%A0", uint32(1), int8(-22))
	f.Fuzz(func(t *testing.T, raw string, seconds uint32, quarters int8) {
		at := time.Unix(int64(seconds)+1, 0).In(time.FixedZone("", int(quarters)%57*900))
		for _, layout := range []string{time.RFC3339, "2006-01-02 15:04:05-07:00", "2006-01-02 15:04:05.000 -0700"} {
			for _, sent := range []string{url.QueryEscape(at.Format(layout)), strings.ReplaceAll(at.Format(layout), " ", "%20")} {
				if q, err := parseQuery("v=" + sent); err != nil || !q.time("v").Equal(at) {
					t.Errorf("%s is not read as %v: %v", sent, at, err)
				}
			}
		}
		q, err := parseQuery(raw)
		if err != nil {
			return
		}
		q.notEmpty("runtimeStatus", "createdTimeTo")
		got := q.filter()
		if q.err == nil && (len(q.list("runtimeStatus")) > 0 && len(got.Status) == 0 || len(q.list("createdTimeTo")) > 0 && got.Created == history.Period{}) {
			t.Errorf("%q selects %+v", raw, got)
		}
	})
}
