package agents

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-run/reprise/api"
)

func TestBounded(t *testing.T) {
	if texts, err := bounded(api.Purged{Count: 1}); err != nil || !slices.Equal(texts, []string{`{"purged":1}`}) {
		t.Errorf("a small answer: %q, %v", texts, err)
	}
	large := map[string]any{"cursor": "c", "number": int64(1<<62 + 1), "text": strings.Repeat("é", 1<<20), "list": slices.Repeat([]string{strings.Repeat("x", 500)}, 1000)}
	texts, err := bounded(large)
	if err != nil || len(texts) != 2 || len(texts[0]) > maxAnswerBytes || !json.Valid([]byte(texts[0])) || !strings.Contains(texts[1], "incomplete") {
		t.Fatalf("a large answer: %.200q, %v", texts, err)
	}
	for _, want := range []string{`"cursor":"c"`, `"number":4611686018427387905`, `é…"`, `"… 936 more"]`} {
		if !strings.Contains(texts[0], want) {
			t.Errorf("the shortened answer lacks %s", want)
		}
	}
	if _, err := bounded(map[string]int{strings.Repeat("k", maxAnswerBytes): 1}); api.CodeOf(err) != api.CodeTooLarge {
		t.Errorf("an answer that cannot be shortened: %v", err)
	}
}
