package engine

import (
	"testing"
	"time"
)

func TestKeysLeaveOutTimestamps(t *testing.T) {
	clock := []int64{time.Unix(1700000000, 123456789).UnixNano(), time.Unix(1700000500, 0).UnixNano()}
	for input, want := range map[string]string{
		`{"due":"2027-01-05T03:30:22.5Z","n":7}`:                 `{"due":"#","n":7}`,
		`["2027-01-05T03:30:22-08:00","2027-01-05T00:00:00.1Z"]`: `["#","#"]`,
		`[1700000000,1700000000123,1700000500000000000]`:         `[#,#,#]`,
		// These are data.
		`["2027-01-05","2027-01-05T00:00:00Z","2027-01-05T00:00:00.000+01:00"]`: "",
		`[1700000001,1700000000124,99999999999999999999,9999999999999999999]`:   "",
		`12027-01-05T03:30:22Z 2027-01-05T03:30:22 2027-01-05T03:3`:             "",
	} {
		got := ""
		for rest := []byte(input); len(rest) > 0; {
			from, to := nextTimestamp(rest, clock)
			if got, rest = got+string(rest[:from]), rest[to:]; from < to {
				got += "#"
			}
		}
		if got != want && (want != "" || got != input) {
			t.Errorf("%s counts as %s", input, got)
		}
	}
}
