package preview

import "github.com/reprise-run/reprise/history"

// RefusedError is the refusal of a rewind, with a plan that is short enough for a job to keep.
type RefusedError struct {
	error
	// Plan has only the first steps that need a decision, and nothing of their payloads and failures.
	Plan history.Plan
}

const maxRefusedSteps = 10

// Refused adds its plan to a refusal, if the plan explains it.
func Refused(err error, p *history.Plan) error {
	if p == nil || len(p.Objections) == 0 {
		return err
	}
	short := *p
	short.Steps, short.Unused = nil, nil
	for _, s := range p.Steps {
		if s.Fate == history.FateDecide && len(short.Steps) < maxRefusedSteps {
			s.Failure, s.Input, s.NewInput = "", nil, nil
			short.Steps = append(short.Steps, s)
		}
	}
	short.MoreSteps += len(p.Steps) - len(short.Steps)
	return &RefusedError{err, short}
}

func (e *RefusedError) Unwrap() error { return e.error }
