package remotecode

import (
	"testing"

	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/reason"
)

func TestAnUnknownFieldHidesNoFailureOfACodec(t *testing.T) {
	unknown := reason.UnknownField.With("Discount").Mark(contract.ErrCodec)
	for i, err := range []error{weightier(unknown, contract.ErrCodec, true), weightier(contract.ErrCodec, unknown, true)} {
		if reason.Of(err).Code == reason.UnknownField {
			t.Errorf("answer %d has won, so the leader would not try again", i+1)
		}
	}
}
