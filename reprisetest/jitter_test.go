//go:build long

package reprisetest_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
)

func TestRetriesHaveNoJitter(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		failing := reprise.NewActivity[reprise.None, reprise.None]("failing", reprise.Retry(3, time.Minute, reprise.Jitter(5)))
		twice := reprise.NewOrchestrator[reprise.None, time.Duration]("twice")
		r := reprise.NewRegistry()
		reprise.Bind(r, failing, func(context.Context, reprise.None) (reprise.None, error) {
			return reprise.None{}, reprise.NewError("refused", "no")
		})
		reprise.Bind(r, twice, func(o *reprise.Orchestration, in reprise.None) (time.Duration, error) {
			began := o.Now()
			_, byLeader := failing.Call(o, in)
			_, inCode := failing.Call(o, in, reprise.Local())
			if byLeader == nil || inCode == nil {
				return 0, errors.New("an attempt has succeeded")
			}
			return o.Now().Sub(began), nil
		})
		took, err := client.Execute(t.Context(), start(t, r).Client(), twice, reprise.None{})
		if err != nil || took.Round(time.Second) != 6*time.Minute {
			t.Errorf("the waits add up to %v, %v", took, err)
		}
	})
}
