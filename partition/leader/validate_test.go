package leader

import (
	"errors"
	"strings"
	"testing"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
)

// A start may have the same tags that code may set, and no others.
func TestTagsOfAStart(t *testing.T) {
	for name, c := range map[string]struct {
		tags map[string]string
		want error
	}{
		"good":         {map[string]string{"customer": "7", "empty": ""}, nil},
		"nameless":     {map[string]string{"": "7"}, api.ErrInvalid},
		"name no text": {map[string]string{"\xff": "7"}, api.ErrInvalid},
		"no text":      {map[string]string{"customer": "\xff"}, api.ErrInvalid},
		"too large":    {map[string]string{"customer": strings.Repeat("x", history.MaxTagsBytes)}, api.ErrTooLarge},
	} {
		req := api.StartRequest{Instance: api.InstanceRef{Hub: history.DefaultTaskHub, ID: "i"}, Name: "o", Execution: "x", Tags: c.tags}
		if err := new(Config).validateStart(&req); !errors.Is(err, c.want) {
			t.Errorf("%s: %v, want %v", name, err, c.want)
		}
	}
}
