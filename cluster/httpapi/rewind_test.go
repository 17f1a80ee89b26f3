//go:build long

package httpapi

import (
	"errors"
	"net/http/httptest"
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
