//go:build long

package console

import (
	"strings"
	"testing"
)

func TestMarksStayInTextAreas(t *testing.T) {
	var got strings.Builder
	w := visibleMarks{out: &got}
	for _, part := range []string{`<textarea title="`, "\u202e", `">`, "\u202e", "</textarea>", "\u202e"} {
		if _, err := w.Write([]byte(part)); err != nil {
			t.Fatal(err)
		}
	}
	if want := "<textarea title=\"\u202e\">\u202e</textarea>" + `\u202e`; got.String() != want {
		t.Errorf("got %q, want %q", got.String(), want)
	}
}
