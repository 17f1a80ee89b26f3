//go:build long

package httpapi

import (
	"bytes"
	"crypto/rand"
	"errors"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/internal/manage/purgejob"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/memory"
)

func TestBodyWithoutLengthIsBounded(t *testing.T) {
	c := call{request: httptest.NewRequest("POST", "/", rand.Reader), query: &query{}}
	if err := c.readBody(t.Context(), httptest.NewRecorder(), &memory.Budget{}); !errors.Is(err, api.ErrTooLarge) {
		t.Errorf("an endless body gives %v", err)
	}
}

func TestHistoryIsBounded(t *testing.T) {
	events := slices.Repeat([]history.Event{{Body: &history.TaskCompleted{Result: bytes.Repeat([]byte{0xff}, maxHistoryBytes/4)}}}, 5)
	if err := newCondenser(view{results: true}).add(events); !errors.Is(err, api.ErrInvalid) {
		t.Errorf("with results: %v", err)
	}
	if err := newCondenser(view{}).add(events); err != nil {
		t.Errorf("without results: %v", err)
	}
}

func TestPurgeThatGoesOnIsNotReportedAsDone(t *testing.T) {
	if a, err := purgeAnswer(purgejob.Result{Deleted: 2, Running: "j"}); err != nil || a.status != http.StatusAccepted || a.body != (purged{2, "j"}) {
		t.Errorf("got %v, %v", a, err)
	}
}

func TestLimitSaysWhenToTryAgain(t *testing.T) {
	if a := failure(&api.LimitError{RetryAfter: 2500 * time.Millisecond}); a.status != http.StatusTooManyRequests || a.headers["Retry-After"] != "3" {
		t.Errorf("got %v", a)
	}
}
