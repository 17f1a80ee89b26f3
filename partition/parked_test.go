package partition

import (
	"testing"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/reason"
)

func TestOnlyRowsWithoutACodeAreReadByTheirText(t *testing.T) {
	const text = "decode: the payload key is missing: its ID is 0a"
	for _, c := range []struct {
		level       int
		given, want reason.Reason
	}{
		{history.EffectsLevel - 1, reason.NoKey.With("ff"), reason.NoKey.With("0a")},
		{history.EffectsLevel, reason.NoKey.With("ff"), reason.NoKey.With("ff")},
		{history.EffectsLevel, reason.Reason{}, reason.StateMismatch.With()},
		{history.EffectsLevel, reason.WorkerBusy.With("w"), reason.StateMismatch.With()},
	} {
		p := Parked{Cause: StateMismatch, Name: "@book", Reason: text, Why: c.given}
		r, err := DecodeRecord((&Record{Parked: p.StoredAt(c.level)}).Encode())
		if err != nil {
			t.Fatal(err)
		}
		if got := r.Parked.WithCode().Why; got != c.want {
			t.Errorf("%v is %v at level %d, want %v", c.given, got, c.level, c.want)
		}
	}
}
