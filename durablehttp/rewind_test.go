//go:build long

package durablehttp

import (
	"errors"
	"slices"
	"testing"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/history"
)

// A rewind is refused if a step follows a read of the clock. Only a retry has the time that is left in its input.
func TestOnlyARetryCountsAsAReadOfTheClock(t *testing.T) {
	s := serve(t, status(202, "", "Location", "/op"), status(200, ""), status(503, ""), status(200, ""))
	r := &run{t: t, registry: reprise.NewRegistry(), now: began, level: history.EffectsLevel}
	r.play(allowed(s), func(o *reprise.Orchestration) error {
		_, polled := Call(o, Request{Method: "POST", URL: s.URL})
		_, retried := Call(o, Request{Method: "POST", URL: s.URL})
		return errors.Join(polled, retried)
	})
	if want := []bool{false, false, false, true}; !slices.Equal(r.dated, want) {
		t.Errorf("the requests follow a read: %v, want %v", r.dated, want)
	}
}
