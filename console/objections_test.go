package console

import (
	"strings"
	"testing"

	"github.com/reprise-run/reprise/history"
)

func TestRefusalsNameTheLimitAndAdviseNoRestart(t *testing.T) {
	for o, text := range objectionTexts {
		got := refusalOf(history.Preview{Refusal: "9 MiB", Plan: &history.Plan{Objections: []history.Objection{o}}})
		if strings.Contains(text, "Restart") || o == history.ObjectionTooLarge && got != "9 MiB" {
			t.Errorf("%s: %q, and for many %q", o, got, text)
		}
	}
}
