package historyfile

import (
	"bytes"
	"testing"

	"github.com/reprise-run/reprise/history"
)

func TestMessageKeepsItsStart(t *testing.T) {
	e := history.Event{ID: history.NoID, Body: &history.EventRaised{Name: "say"}, Extra: history.Note{With: &history.ExecutionStarted{Name: "chat"}}.Extra()}
	var exported bytes.Buffer
	if err := Write(&exported, Origin{}, func(yield func(history.Event, error) bool) { yield(e, nil) }); err != nil {
		t.Fatal(err)
	}
	if _, got, err := Parse(exported.Bytes()); err != nil || !bytes.Equal(got[0].Extra, e.Extra) {
		t.Errorf("got %+v, %v", got, err)
	}
}
