package engine

import (
	"fmt"
	"regexp"
	"testing"
	"time"

	"github.com/reprise-run/reprise/history"
)

func TestTimesOfTheClockStandAsOffsets(t *testing.T) {
	first := time.Date(2027, 1, 5, 9, 0, 0, 3456789, time.UTC)
	last := time.Date(2027, 1, 5, 9, 17, 22, 123456789, time.UTC)
	o := &origins{clock: []int64{first.UnixNano(), last.UnixNano()}}
	nano := func(t time.Time) string { return t.Format(time.RFC3339Nano) }
	for text, want := range map[string]string{
		`{"at":"` + nano(last) + `","n":7}`:                           `{"at":"<0s>","n":7}`,
		nano(first.Add(90 * time.Second)):                             "<1m30s>",
		nano(first.AddDate(0, 0, -2).In(time.FixedZone("", -8*3600))): "<-48h0m0s>",
		last.String(): "<0s>UTC",
		last.Add(15 * time.Minute).Format(time.DateTime):                  "<15m0s>",
		last.Add(24 * time.Hour).Format(time.RFC3339):                     "<24h0m0s>",
		fmt.Sprint(first.Unix(), last.UnixMilli(), last.UnixNano()):       "<0s> <0s> <0s>",
		fmt.Sprint(last.Add(time.Hour).Unix(), first.UnixMilli()+3600000): "<1h0m0s> <1h0m0s>",
		// These are data.
		`["2027-01-05","2027-01-05T09:00:00Z","2027-01-05T11:00:00+01:00","0001-01-01T00:00:00Z"]`: "",
		nano(last.Add(time.Microsecond)):                                         "",
		last.Add(61 * time.Minute).Format(time.RFC3339):                          "",
		fmt.Sprint(last.Unix()+1, last.UnixMilli()+1000, last.Unix()+3600*30000): "",
		`[99999999999999999999,9999999999999999999,000000000]`:                   "",
		`12027-01-05T09:17:22Z 2027-13-05T09:17:22Z 2027-01-05T09:1`:             "",
	} {
		if got := string(o.forReplay([]byte(text), last)); got != want && (want != "" || got != text) {
			t.Errorf("%s counts as %s", text, got)
		}
	}
}

func TestNewIDStandsForItsStep(t *testing.T) {
	const one, other = "12345678-1234-8234-9234-123456789012", "abcdef01-abcd-8bcd-abcd-abcdefabcdef"
	var o origins
	expect := func(want string) {
		t.Helper()
		if got := string(o.withStandIns([]byte("ref-"+one+" 1"+other), time.Time{}, nil)); !regexp.MustCompile("(?s)^" + want + "$").MatchString(got) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	o.fresh = []string{one, other}
	expect("ref-<new> 1<new>")
	o.endFresh()
	expect("ref-" + one + " 1" + other)
	o.fresh = []string{other}
	o.tieFresh(history.StepKey{'k'})
	expect("ref-" + one + " 1<NMA+=*>")
}

func TestKeyLeavesOutAllTimes(t *testing.T) {
	now := time.Date(2027, 1, 5, 9, 0, 0, 0, time.UTC)
	for text, want := range map[string]string{
		`["2027-01-05T09:17:22.5Z","2031-01-05T00:00:00+01:00"]`:             `["0e0","0e0"]`,
		fmt.Sprint(now.Unix(), now.AddDate(1, 0, 0).UnixMilli(), 1234567890): "0e0 0e0 1234567890",
		`["2027-01-05","0001-01-01T00:00:00Z",9223372036854775807]`:          `["2027-01-05","0001-01-01T00:00:00Z",9223372036854775807]`,
	} {
		if got := string(new(origins).withStandIns([]byte(text), now, nil)); got != want {
			t.Errorf("%s counts as %s, want %s", text, got, want)
		}
	}
}

func TestInheritedIDsStandAsTheirPlaces(t *testing.T) {
	input := []byte(`["abcdef01-abcd-8bcd-abcd-abcdefabcdef","abcdef01-abcd-4bcd-abcd-abcdefabcdef"]`)
	const want = `["<#0>","abcdef01-abcd-4bcd-abcd-abcdefabcdef"]`
	if got := string(new(origins).withStandIns(input, time.Time{}, inheritedIDs(input))); got != want {
		t.Errorf("got %s", got)
	}
}

func TestKeyIgnoresTheOrderOfFields(t *testing.T) {
	const id = "abcdef01-abcd-8bcd-abcd-abcdefabcdef"
	now := time.Date(2027, 1, 5, 9, 0, 0, 0, time.UTC)
	o := origins{fresh: []string{id}}
	o.tieFresh(history.StepKey{'"'})
	form := func(format string, at time.Time) string {
		return string(o.forKey(fmt.Appendf(nil, format, id, at.Unix()), now, nil))
	}
	first := form(`{"ref":%q,"at":%d,"room":{"name":"hotel","cents":200}}`, now)
	if again := form(`{"room":{"cents":200,"name":"hotel"},"at":%[2]d,"ref":%[1]q}`, now.Add(time.Hour)); again != first {
		t.Errorf("the same call counts as %q and as %q", first, again)
	}
	if other := form(`{"ref":%q,"at":%d,"room":{"name":"hotel","cents":201}}`, now); other == first {
		t.Errorf("another amount also counts as %q", first)
	}
}
