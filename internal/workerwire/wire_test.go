package workerwire

import (
	"testing"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/testing/wiretest"
	"github.com/reprise-run/reprise/internal/workerconn"
)

// Each message stands under the name of its method, so neither that nor a field can change unseen.
func TestWireNames(t *testing.T) {
	const noBody = ""
	forms := make(map[string]any)
	for method, form := range map[workerconn.Method]any{
		NoteOffer: Offer{}, NoteWelcome: Welcome{},

		NoteRun: contract.ActivityTask{}, NoteCancel: Cancel{}, NoteForget: []contract.AttemptID{},
		NoteBeat: contract.Heartbeat{}, NoteEnded: Ended{}, NoteReturned: contract.AttemptID{}, NoteInput: Input{},
		NoteClaim: []Claim{}, NoteDone: noBody, CallFlush: noBody, CallSpans: []history.Span{},
		NoteSide: noBody, NoteLent: Lent{}, NoteClaimMore: []Claim{},
		NoteMayWrite: noBody, NoteWrite: []contract.Writes{}, NoteWritten: []WriteVerdict{},

		CallReplay: Replay{}, CallReplay + " answer": Misfit{}, CallStates: States{}, CallVerdicts: map[string]Verdict{},
	} {
		forms[string(method)] = form
	}
	wiretest.CheckNames(t, forms, nil)
}
