package eventjson

import (
	"bytes"
	"encoding/hex"
	"os"
	"testing"

	"github.com/reprise-run/reprise/history"
)

// An archive keeps only these fields, so the content of an event without them is lost. The golden
// file has every kind of event.
func TestEveryEventHasFields(t *testing.T) {
	text, err := os.ReadFile("../../history/testdata/events.v1.hex")
	if err != nil {
		t.Fatal(err)
	}
	stored, err := hex.AppendDecode(nil, bytes.TrimSpace(text))
	if err != nil {
		t.Fatal(err)
	}
	events, err := history.DecodeEvents(stored)
	if err != nil {
		t.Fatal(err)
	}
	without := map[history.Kind]bool{
		history.KindOrchestratorStarted: true, history.KindPlaceReleased: true, history.KindPlaceRequested: true, // have no content
		history.KindQueueMessage:   true, // is in no history
		history.KindSagaAbove:      true,
		history.KindSuspendedAbove: true,
	}
	for _, e := range events {
		if kind := e.Body.Kind(); !without[kind] && len(Fields(e.Body)) == 0 {
			t.Errorf("%s has no fields", kind)
		}
	}
}
