//go:build long

package httpapi

import (
	"encoding/json"
	"errors"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/reprise-run/reprise/api"
)

func TestNoDecisionIsIgnored(t *testing.T) {
	for _, rest := range []string{"?guarded=true", "?runAgain=pay", "?FROM="} {
		c, err := newCall(httptest.NewRequest("POST", Path+"/instances/i/rewind"+rest, nil))
		if err == nil {
			_, err = c.rewindChange()
		}
		if !errors.Is(err, api.ErrInvalid) {
			t.Errorf("%s: %v", rest, err)
		}
	}
}

func TestAForkNamesItsOriginal(t *testing.T) {
	if text, err := json.Marshal(statusOf(api.Instance{ForkOf: "a"}, false)); err != nil || !strings.Contains(string(text), `"forkOf":"a"`) {
		t.Errorf("%s, %v", text, err)
	}
}
