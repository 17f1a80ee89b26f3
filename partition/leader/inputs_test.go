package leader

import (
	"errors"
	"testing"

	"github.com/reprise-run/reprise/api"
)

func TestManagementHasRoomOfItsOwn(t *testing.T) {
	q := newInputQueue(Limits{Requests: 4})
	push := func(c command) error { return q.push(&request{command: c}, requestInputs) }
	for range 4 {
		if err := push(&startCommand{}); err != nil {
			t.Fatal(err)
		}
	}
	for _, work := range []command{&startCommand{}, &raiseCommand{}, &signalCommand{}, &updateCommand{}} {
		if refusal, ok := errors.AsType[*api.OverloadError](push(work)); !ok || refusal.RetryAfter <= 0 {
			t.Errorf("%T: %v", work, refusal)
		}
	}
	for _, relief := range []command{&terminateCommand{}, &suspendCommand{}, &cancelCommand{}, &startCommand{StartRequest: api.StartRequest{Instance: api.InstanceRef{Hub: jobsHub}}}} {
		if err := push(relief); err != nil {
			t.Errorf("%T: %v", relief, err)
		}
	}
	// It may be a part of a recursive termination, so the error must not say that nothing was done.
	if err := push(&terminateCommand{}); err != api.ErrOverloaded {
		t.Errorf("beyond that room: %v", err)
	}
}
