package partition

import (
	"testing"

	"github.com/reprise-run/reprise/internal/reason"
)

func TestOnlyRowsWithoutACodeAreReadByTheirText(t *testing.T) {
	const text = "decode: the payload key is missing: its ID is 0a"
	for _, c := range []struct {
		old         bool // a release before 0.5 has stored only the text
		given, want reason.Reason
	}{
		{true, reason.Reason{}, reason.NoKey.With("0a")},
		{false, reason.NoKey.With("ff"), reason.NoKey.With("ff")},
		{false, reason.Reason{}, reason.StateMismatch.With()},
		{false, reason.WorkerBusy.With("w"), reason.StateMismatch.With()},
	} {
		p := Parked{Cause: StateMismatch, Name: "@book", Reason: text, Why: c.given}
		if !c.old {
			p = p.Stored()
		}
		r, err := DecodeRecord((&Record{Parked: p}).Encode())
		if err != nil {
			t.Fatal(err)
		}
		if got := r.Parked.WithCode().Why; got != c.want {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}
