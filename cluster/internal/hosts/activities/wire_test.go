package activities

import (
	"testing"

	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/testing/wiretest"
)

func TestWireNames(t *testing.T) {
	wiretest.CheckNames(t, map[string]any{
		"activities to run":     []contract.ActivityTask{},
		"stamp of activities":   runStamp{},
		"answer to activities":  runAnswer{},
		"attempts":              []contract.AttemptID{},
		"survey":                surveyRequest{},
		"cancellation":          cancellation{},
		"answer to a survey":    surveyAnswer{},
		"results":               resultsMessage{},
		"answer to results":     resultsAnswer{},
		"heartbeats":            heartbeatsMessage{},
		"writes":                writesMessage{},
		"answer to writes":      writesAnswer{},
		"answer to heartbeats":  heartbeatsAnswer{},
		"answer to leaving":     PeerState{},
		"borrow request":        borrowRequest{},
		"answer to borrow":      borrowAnswer{},
		"running":               []Running{},
		"question about claims": claimsRequest{},
		"answer about claims":   claimsAnswer{},
		"traces of functions":   []trace{},
		"shares request":        sharesRequest{},
	}, nil)
}
