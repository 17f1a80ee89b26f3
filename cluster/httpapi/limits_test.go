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

	"github.com/reprise-run/reprise/cluster/jobs"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/leader"
)

func TestBodyWithoutLengthIsBounded(t *testing.T) {
	c := call{request: httptest.NewRequest("POST", "/", rand.Reader)}
	if err := c.readBody(httptest.NewRecorder()); !errors.Is(err, leader.ErrTooLarge) {
		t.Errorf("an endless body gives %v", err)
	}
}

func TestHistoryIsBounded(t *testing.T) {
	events := slices.Repeat([]history.Event{{Body: &history.TaskCompleted{Result: bytes.Repeat([]byte{0xff}, maxHistoryBytes/4)}}}, 5)
	if err := newCondenser(view{results: true}).add(events); !errors.Is(err, leader.ErrInvalid) {
		t.Errorf("with results: %v", err)
	}
	if err := newCondenser(view{}).add(events); err != nil {
		t.Errorf("without results: %v", err)
	}
}

func TestPartialPurgeIsNotReportedAsDone(t *testing.T) {
	job := jobs.View{ID: "j", Status: history.Running, Progress: jobs.Progress{Done: 2, Failed: 1}}
	if a, err := purgeResult(job); err != nil || a.status != http.StatusAccepted || a.body != (purged{2, "j"}) {
		t.Errorf("while it runs: %v, %v", a, err)
	}
	job.Status = history.Completed
	if a, err := purgeResult(job); err == nil {
		t.Errorf("after a failure: %v", a)
	}
}

func TestLimitSaysWhenToTryAgain(t *testing.T) {
	if a := failure(&leader.LimitError{RetryAfter: 2500 * time.Millisecond}); a.status != http.StatusTooManyRequests || a.headers["Retry-After"] != "3" {
		t.Errorf("got %v", a)
	}
}
