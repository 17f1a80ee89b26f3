package rewind

import (
	"testing"

	"github.com/reprise-run/reprise/history"
)

func TestOnlyTheServersCancellationIsTakenBackAfterAFlood(t *testing.T) {
	for want, extra := range map[int64][]byte{0: nil, -1: history.Note{Overrun: true}.Extra()} {
		p := NewPast("x")
		err := p.AddEpisode([]history.Event{
			{ID: history.NoID, Body: &history.ExecutionCancelRequested{}, Extra: extra},
			{Body: &history.ExecutionCompleted{Status: history.Failed, Failure: &history.Failure{Type: history.FailureFlooded}}},
		})
		if got := p.canceledIn(); err != nil || got != want {
			t.Errorf("with the note %x, it was canceled in %d, %v; want %d", extra, got, err, want)
		}
	}
}
