package stall

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestWorkWaitsOnlyAfterAStall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, caughtUp := NewWatch(NodeLimit), make(chan struct{}, 2)
		time.Sleep(time.Minute) // nobody looks
		if !w.CatchingUp() {
			t.Error("the stall was not noticed")
		}
		go w.Run(t.Context(), func() { caughtUp <- struct{}{} })
		<-caughtUp
		time.Sleep(time.Hour) // idle
		if w.CatchingUp() || len(caughtUp) > 0 {
			t.Error("an idle hour counts as a stall")
		}
	})
}
