package partition

import (
	"strings"
	"testing"
)

func TestLongReasonIsCutBetweenCharacters(t *testing.T) {
	got := terminatedFailure(Address{ID: "child"}, []byte(`"`+strings.Repeat("ü", 200)+`"`)).Message
	if want := `orchestration "child" was terminated: "` + strings.Repeat("ü", 127) + "… (402 bytes)"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
