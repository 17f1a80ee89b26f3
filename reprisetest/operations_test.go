//go:build long

package reprisetest_test

import (
	"errors"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/reprisetest"
)

// In a test no other release can come, so an operation does not wait for one.
func TestMisspeltOperationDoesNotWait(t *testing.T) {
	lamp := reprise.NewEntity[bool]("lamp")
	press := reprise.NewOrchestrator[reprise.None, bool]("press")
	r := reprise.NewRegistry()
	reprise.Bind(r, reprise.NewOperation[bool, bool](lamp, "switch"), func(_ *reprise.EntityContext, on *bool, to bool) (bool, error) {
		*on = to
		return to, nil
	})
	reprise.Bind(r, press, func(o *reprise.Orchestration, _ reprise.None) (bool, error) {
		_, err := reprise.NewOperation[bool, bool](lamp, "swicth").Call(o, lamp.Key("a"), true)
		return errors.Is(err, reprise.ErrNoOperation), nil
	})
	bothWays(t, func(t *testing.T, start starter) {
		n := start(t, r, reprisetest.Patience(10*time.Second))
		if failed, err := client.Execute(t.Context(), n.Client(), press, reprise.None{}); !failed || err != nil {
			t.Errorf("failed with ErrNoOperation: %t, %v", failed, err)
		}
	})
}
