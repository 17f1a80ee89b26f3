package gateway

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/workerwire"
)

func TestOneTaskHubCannotFillANode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var b bounds
		admit := func(hub history.TaskHub) *seat {
			t.Helper()
			s, err := b.admit(t.Context(), hub)
			if err != nil {
				t.Fatal(err)
			}
			return s
		}
		began, seats := time.Now(), []*seat{}
		for range maxWorkersOfHub {
			seats = append(seats, admit("a"))
		}
		for i, s := range seats {
			s.leave()
			seats[i] = admit("a")
		}
		if took := time.Since(began); took != 0 {
			t.Errorf("connecting all workers twice took %v of the bubble's time", took)
		}
		seats[0].leave()
		if seats[0] = admit("a"); time.Since(began) != connectionPace.every {
			t.Errorf("one more connection took %v of the bubble's time, want %v", time.Since(began), connectionPace.every)
		}
		if _, err := b.admit(t.Context(), "a"); !errors.Is(err, api.ErrOverloaded) {
			t.Errorf("one worker too many: %v", err)
		}
		const fit = maxBytesOfHub / maxOfferBytes
		for i, s := range seats[:fit+1] {
			if err := s.resize(maxOfferBytes); errors.Is(err, api.ErrOverloaded) != (i == fit) {
				t.Errorf("large offer %d: %v", i, err)
			}
		}
		seats[0].leave()
		if err := errors.Join(admit("a").resize(maxOfferBytes), admit("b").resize(maxOfferBytes)); err != nil {
			t.Errorf("a free seat, and another task hub: %v", err)
		}
	})
}

func TestClaimsOfATaskHubAreBounded(t *testing.T) {
	var b bounds
	note := make([]byte, maxClaimBytesOfHub/2+1)
	claim := func(hub history.TaskHub, want error) *seat {
		t.Helper()
		s, err := b.admit(t.Context(), hub)
		if err == nil {
			err = s.claims(func([]byte) error { return nil })(note)
		}
		if !errors.Is(err, want) {
			t.Fatalf("a claim in task hub %q: got %v, want %v", hub, err, want)
		}
		return s
	}
	first := claim("a", nil)
	claim("a", api.ErrOverloaded)
	claim("b", nil)
	first.leave()
	const emptyOffer = 0x80 // a map without entries
	if err := claim("a", nil).offers(func(workerwire.Offer) error { return nil })([]byte{emptyOffer}); err != nil {
		t.Fatal(err)
	}
	claim("a", nil)
}

func TestAQueryCannotFailWithAnEmptyCause(t *testing.T) {
	if CheckQuery(&api.QueryAnswer{Failure: &history.Failure{Inner: []*history.Failure{nil}}}) == nil {
		t.Error("the answer is taken")
	}
}
