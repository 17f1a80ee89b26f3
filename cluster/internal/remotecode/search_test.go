package remotecode

import (
	"testing"

	"github.com/reprise-run/reprise/internal/reason"
	"github.com/reprise-run/reprise/partition/leader"
)

func TestAnUnknownFieldHidesNoFailureOfACodec(t *testing.T) {
	unknown := reason.UnknownField.With("Discount").Mark(leader.ErrCodec)
	for i, err := range []error{weightier(unknown, leader.ErrCodec, true), weightier(leader.ErrCodec, unknown, true)} {
		if reason.Of(err).Code == reason.UnknownField {
			t.Errorf("answer %d has won, so the leader would not try again", i+1)
		}
	}
}
