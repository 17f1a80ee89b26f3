package rpc

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise/api"
)

func TestOverloadCrossesNodes(t *testing.T) {
	sent := &api.OverloadError{Reason: `turns of "a; retry after 1h" wait`, RetryAfter: 250 * time.Millisecond}
	b := EncodeAnswer(nil, fmt.Errorf("start: %w", sent))
	_, err := DecodeAnswer(b)
	if got, ok := errors.AsType[*api.OverloadError](err); !ok || *got != *sent {
		t.Errorf("came back as %v", err)
	}
	// Release 0.3 knows only the code, and shows the text.
	if old := FromCode(Code(b[1]), string(b[answerHeader:])); !errors.Is(old, api.ErrOverloaded) || strings.Contains(old.Error(), "nothing was done") {
		t.Errorf("an older node reads %v", old)
	}
}
