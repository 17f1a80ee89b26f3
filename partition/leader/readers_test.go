package leader

import (
	"context"
	"errors"
	"testing"

	"github.com/reprise-run/reprise/api"
)

// stoppingLog ends a request while it refuses its read check, as a node does that stops.
type stoppingLog struct {
	Log
	cancel context.CancelFunc
}

func (l stoppingLog) Confirm(context.Context) error {
	l.cancel()
	return errors.New("the leadership is over")
}

// The node that has forwarded the read tries another leader only after ErrNotLeading.
func TestRefusedReadCheckOfACanceledRequest(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	rd := readers{cfg: Config{Log: stoppingLog{cancel: cancel}}, running: make(chan struct{})}
	rd.begin(t.Context())
	if err := rd.confirm(ctx); !errors.Is(err, api.ErrNotLeading) {
		t.Errorf("got %v, want ErrNotLeading", err)
	}
}
