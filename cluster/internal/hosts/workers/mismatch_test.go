package workers

import (
	"strings"
	"testing"
)

func TestBriefMismatch(t *testing.T) {
	words := strings.Repeat("history ", 100)
	for message, want := range map[string]string{
		"It differs. Roll back.": "It differs. Roll back",
		"It differs. " + words:   "It differs",
		"so " + words:            "so " + words[:49*8-1] + "…",
		strings.Repeat("ü", 300): strings.Repeat("ü", 200) + "…",
	} {
		if got := briefMismatch(message); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
