//go:build long

package reprisetest_test

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
)

func TestForkGoesBackToItsFirstStepByAnotherFork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newBureau(t, startInNode, func(o *reprise.Orchestration) (string, error) { return bureauAsk.Call(o, "q") })
		d.is(d.start(), "1", "ask(q)")
		fork := func(of, as history.InstanceID) error {
			_, err := d.Client().ForkWith(t.Context(), of, 0, client.ForkOptions{ID: as, Guard: backTo("ask"), Undone: history.Undone("").AllowRepeats()})
			return err
		}
		d.is(fork("order", "first"), "1", "ask(q)")
		err := d.Client().RewindWith(t.Context(), "first", client.RewindOptions{Guard: backTo("ask")})
		if !errors.Is(err, client.ErrRefused) || !strings.Contains(err.Error(), "fork it from that step") {
			t.Errorf("got %v, want the advice to fork it", err)
		}
		d.is(fork("first", "second"), "1", "ask(q)")
	})
}
