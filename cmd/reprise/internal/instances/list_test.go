package instances

import (
	"bytes"
	"errors"
	"io"
	"testing"
	"time"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
)

func TestPastTime(t *testing.T) {
	now := time.Date(2030, 3, 10, 12, 0, 0, 0, time.UTC)
	for text, want := range map[string]time.Time{
		"": {}, "2h": now.Add(-2 * time.Hour), "7d": now.AddDate(0, 0, -7), "2030-03-01T00:00:00Z": time.Date(2030, 3, 1, 0, 0, 0, 0, time.UTC),
	} {
		if got, err := pastTime("--x", text, now); err != nil || !got.Equal(want) {
			t.Errorf("%q is %v, %v; want %v", text, got, err, want)
		}
	}
}

// TestRepeatWhenChanged: --watch prints a list only if it differs from the last one.
func TestRepeatWhenChanged(t *testing.T) {
	pages := []string{"a", "a", "b", "a"}
	over := errors.New("over")
	var out bytes.Buffer
	err := repeatWhenChanged(t.Context(), &out, 0, func(w io.Writer) error {
		if len(pages) == 0 {
			return over
		}
		_, err := io.WriteString(w, pages[0])
		pages = pages[1:]
		return err
	})
	if !errors.Is(err, over) || out.String() != "aba" {
		t.Errorf("printed %q, %v", out.String(), err)
	}
}

func TestListOffersASimilarName(t *testing.T) {
	c := history.Cause{Kind: history.WaitsForCode, Name: "agnet", Code: "unknown-name", Reason: `no code named "agnet" (did you mean "agent"?)`}
	if got := briefCause(client.Instance{Causes: []history.Cause{c}, Waiting: []string{c.String()}}); got != c.Reason {
		t.Errorf("the table shows %q", got)
	}
}

func TestListKeepsJoinedErrorsApart(t *testing.T) {
	got := briefCause(client.Instance{Failure: &history.Failure{Message: "a bug\ncheck by hand"}})
	if want := "a bug; check by hand"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
