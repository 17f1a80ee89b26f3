package steps

import (
	"errors"

	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/reason"
)

// unbound is a [contract.ErrUnbound] with its reason. It travels in an answer, because errors keep only their text.
type unbound struct {
	Code byte // see workerErrors
	Text string
	Why  reason.Reason
}

func unboundOf(err error) *unbound {
	return &unbound{codeOf(err), bounded(err.Error()), contract.ReasonOf(err)}
}

func (u *unbound) err() error { return boundedReason(u.Why).Mark(errorOf(u.Code, u.Text)) }

func boundedReason(r reason.Reason) reason.Reason { return r.Code.With(bounded(r.Subject)) }

// withReadReason adds the reason to an error that has come without an [unbound]: that of a query, or of a worker that
// has refused a step before its host got it.
func withReadReason(err error) error {
	switch {
	case !errors.Is(err, contract.ErrUnbound), errors.Is(err, contract.ErrPanicked):
		return err
	case errors.Is(err, contract.ErrNoLocal):
		return reason.Read(reason.LacksLocal, err.Error()).Mark(err)
	}
	return reason.Read(reason.Unbound, err.Error()).Mark(err)
}
