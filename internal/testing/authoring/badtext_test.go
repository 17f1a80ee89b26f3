package authoring_test

import (
	"errors"
	"testing"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/internal/fields"
)

// The check runs only if the JSON has the mark that encoding/json leaves for such a byte.
func TestTextThatIsNotUTF8IsNotEncoded(t *testing.T) {
	for text, want := range map[string]error{"M\xfc": fields.ErrBadText, "M\uFFFD": nil} {
		if _, err := reprise.EncodePayload(reprise.JSON, "name", []string{text}); !errors.Is(err, want) {
			t.Errorf("%q: got %v, want %v", text, err, want)
		}
	}
}
