package remotecode

import (
	"errors"
	"testing"

	"github.com/reprise-run/reprise/history"
)

func TestAnswerOfADepartedWorkerMayStillArrive(t *testing.T) {
	var cause error
	v := &visit{route: route{worker: &history.Worker{ID: "w"}}, abandon: func(err error) { cause = err }}
	noSide := func(*history.Worker) bool { return false }
	hs, h := &hosts{cluster: &cluster{HasSide: noSide}}, &host{visits: map[*visit]struct{}{v: {}}}
	if hs.abandonVisits(h); cause != nil {
		t.Fatalf("the step was given up at once: %v", cause)
	}
	for range goneAfter {
		hs.abandonVisits(h)
	}
	if !errors.Is(cause, errHostGone) {
		t.Errorf("the step was not given up: %v", cause)
	}
}
