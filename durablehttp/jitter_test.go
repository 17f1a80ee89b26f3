//go:build long

package durablehttp

import (
	"encoding/json"
	"slices"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
)

func TestRetryAfterGetsJitter(t *testing.T) {
	for name, c := range map[string]struct {
		request Request
		want    []time.Duration
	}{
		"default":          {Request{}, []time.Duration{30 * time.Second}},
		"option":           {Request{Retry: Retry{Jitter: 0.1}}, []time.Duration{3 * time.Second}},
		"off":              {Request{Retry: Retry{Jitter: -1}}, nil},
		"little time left": {Request{Total: 40 * time.Second}, []time.Duration{5 * time.Second}},
	} {
		s := serve(t, status(429, "", "Retry-After", "30"), status(200, ""))
		c.request.URL = s.URL
		r := play(t, allowed(s), func(o *reprise.Orchestration) error {
			_, err := Call(o, c.request)
			return err
		})
		if !slices.Equal(r.jitter, c.want) || !slices.Equal(r.waits, []time.Duration{30 * time.Second}) {
			t.Errorf("%s: waits %v with jitter %v, want %v", name, r.waits, r.jitter, c.want)
		}
	}
}

// The request is the input of the child that [Start] starts. A rewind knows a call that was made by these bytes.
func TestRetryIsRecordedAsByEarlierReleases(t *testing.T) {
	got, err := json.Marshal(Retry{Attempts: 2})
	if want := `{"Attempts":2,"First":0,"MaxInterval":0,"Statuses":null}`; err != nil || string(got) != want {
		t.Errorf("got %s, %v; want %s", got, err, want)
	}
}
