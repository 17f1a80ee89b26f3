package leader

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/reprise-run/reprise/api"
)

var errBadBlock = errors.New("checksum mismatch")

// badSnapshots is a state in which the loop can read everything, and other goroutines cannot.
type badSnapshots struct{ pebble.Reader }

func (s badSnapshots) NewIter(o *pebble.IterOptions) (*pebble.Iterator, error) {
	if o == nil {
		return nil, errBadBlock
	}
	return s.Reader.NewIter(o)
}

// A read that fails outside the loop is no fault of the run or of the caller: another replica must take over.
func TestFailedReadEndsTheLeadership(t *testing.T) {
	for name, read := range map[string]func(context.Context, *Leader) error{
		"of a caller": func(ctx context.Context, l *Leader) error {
			_, err := l.History(ctx, api.HistoryRequest{Instance: ref("a")})
			return err
		},
		"of a replay": func(ctx context.Context, l *Leader) error {
			time.Sleep(3 * time.Second) // the timer fires
			_, err := l.TakeCut(ctx, 0) // reads nothing
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newStory(t)
				defer s.close()
				s.lead()
				if _, err := s.leader.Start(t.Context(), api.StartRequest{Instance: ref("a"), Name: "sleep:2s", Execution: "x"}); err != nil {
					t.Fatal(err)
				}
				s.crash()

				l := New(Config{Partition: 7, Log: stateLog{newFakeLog(s.db, 2), badSnapshots{s.db}}, Executor: newFakeExecutor(), Dispatcher: s.nodes})
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				defer cancel()
				ended := make(chan error)
				go func() { ended <- l.Run(ctx) }()
				if err := read(ctx, l); !errors.Is(err, api.ErrNotLeading) {
					t.Errorf("the caller got %v, want ErrNotLeading", err)
				}
				if err := <-ended; !errors.Is(err, errBadBlock) {
					t.Errorf("the leadership ended with %v, want the error of the read", err)
				}

				s.lead()
				if in, err := s.leader.Wait(t.Context(), api.WaitRequest{Instance: ref("a"), Ended: true, Payloads: true}); string(in.Output) != "slept" {
					t.Errorf("under the next leader, the run is %v: %v", in.Status, err)
				}
			})
		})
	}
}
