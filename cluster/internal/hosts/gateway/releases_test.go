package gateway

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/internal/workerconn"
	"github.com/reprise-run/reprise/internal/workerwire"
)

// Such a worker gives up only if its stream ends as invalid, and before any frame. Otherwise it connects again.
func TestWorkerBefore06IsRefusedWithoutAFrame(t *testing.T) {
	for _, release := range []string{"0.4", "0.5"} {
		synctest.Test(t, func(t *testing.T) {
			g := leaseGateway(t)
			here, there := workerconn.Pipe(t.Context())
			counted, conn := &countingStream{Stream: there}, workerconn.New(t.Context(), here)
			go conn.Run(workerconn.Handlers{})
			if err := workerwire.Send(conn, workerwire.NoteOffer, offerOf("w", release)); err != nil {
				t.Fatal(err)
			}
			err := g.Connect(t.Context(), "h", "", counted)
			if !errors.Is(err, api.ErrInvalid) || !strings.Contains(err.Error(), "built with release "+release) || !strings.Contains(err.Error(), "upgrade") {
				t.Errorf("release %s: got %v", release, err)
			}
			if synctest.Wait(); counted.sent > 0 || len(g.Workers()) > 0 {
				t.Errorf("release %s: the node has sent %d messages, and has the workers %v", release, counted.sent, g.Workers())
			}
		})
	}
}

func TestWorkerOf06HearsThatItMayWriteToStreams(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := connectLeaseWorker(t, leaseGateway(t), "h", "w")
		if w.say(workerwire.NoteMayWrite, nil); !slices.Equal(w.heard, []workerconn.Method{workerwire.NoteMayWrite}) {
			t.Errorf("it has heard %v", w.heard)
		}
	})
}

type countingStream struct {
	workerconn.Stream
	sent int
}

func (s *countingStream) Send(m *reprisev1.WorkFrames) error {
	s.sent++
	return s.Stream.Send(m)
}
