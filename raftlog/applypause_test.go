package raftlog

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

func TestApplyPauseIsBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var p applyPause
		small, half := []*raft.Log{{}}, []*raft.Log{{Data: make([]byte, maxApplyPauseBytes/2)}}
		for i, request := range []struct {
			after   time.Duration
			entries []*raft.Log
			held    bool
		}{
			{0, small, false}, {0, small, true}, {0, nil, false},
			{0, half, true}, {0, half, false},
			{longestApplyPause / 2, small, true}, {longestApplyPause / 2, small, false},
		} {
			time.Sleep(request.after) // of simulated time, in which the pause runs out
			if got := p.holds(request.entries); got != request.held {
				t.Errorf("request %d: held is %v", i, got)
			}
		}
	})
}
