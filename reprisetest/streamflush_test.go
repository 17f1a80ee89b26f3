//go:build long

package reprisetest_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise"
)

// A token may complete an attempt whose function still runs.
func TestItemsOutliveACompletionByToken(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		tokens := make(chan string, 1)
		c := start(t, speaker(func(ctx context.Context) error {
			for _, letter := range []string{"a", "b", "c"} {
				time.Sleep(time.Millisecond) // simulated; the first item leaves at once, and the others wait
				if err := spoken.Write(ctx, letter); err != nil {
					return err
				}
			}
			tokens <- reprise.Attempt(ctx).Token()
			<-ctx.Done()
			return reprise.ErrPending
		})).Client()
		completed := make(chan error, 1)
		go func() { completed <- c.CompleteActivity(t.Context(), <-tokens, nil) }()
		if _, left, err := listen(t, c); left != "(abc)" || err != nil {
			t.Errorf("%q is left, want (abc); %v", left, err)
		}
		if err := <-completed; err != nil {
			t.Error(err)
		}
	})
}

func TestItemsAfterTheTokenOutliveItsCompletion(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		const items = 100
		tokens := make(chan string, 1)
		c := start(t, speaker(func(ctx context.Context) error {
			token, began := reprise.Attempt(ctx).Token(), time.Now()
			for range items {
				if err := spoken.Write(ctx, "a"); err != nil {
					return err
				}
			}
			if took := time.Since(began); took > items*25*time.Millisecond { // of simulated time
				t.Errorf("the writes took %v, so they have waited for the rounds of other attempts", took)
			}
			tokens <- token
			<-ctx.Done()
			return reprise.ErrPending
		})).Client()
		completed := make(chan error, 1)
		go func() { completed <- c.CompleteActivity(t.Context(), <-tokens, nil) }()
		if _, left, err := listen(t, c); len(left) != items+len("()") || err != nil {
			t.Errorf("%q is left, want %d items; %v", left, items, err)
		}
		if err := <-completed; err != nil {
			t.Error(err)
		}
	})
}

// Only a token makes the later writes wait for their commit.
func TestWritesAfterAFlushDoNotWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := speaker(func(ctx context.Context) error {
			err := errors.Join(reprise.FlushStreams(ctx), spoken.Write(ctx, "a"))
			stopped, stop := context.WithCancel(ctx)
			defer stop()
			return errors.Join(err, spoken.Write(endsInAWait{stopped, stop}, "b"))
		})
		if _, left, err := listen(t, startInNode(t, r).Client()); left != "(ab)" || err != nil {
			t.Errorf("%q is left, want (ab); %v", left, err)
		}
	})
}

// endsInAWait is a context that is canceled as soon as somebody waits with it.
type endsInAWait struct {
	context.Context
	stop func()
}

func (c endsInAWait) Done() <-chan struct{} { c.stop(); return c.Context.Done() }

func TestALocalActivityNeedNotWaitForItsItems(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		s := start(t, speaker(func(ctx context.Context) error {
			if err := spoken.Write(ctx, "a"); err != nil {
				return err
			}
			return reprise.FlushStreams(ctx)
		}, reprise.Local()))
		if _, left, err := listen(t, s.Client()); left != "(a)" || err != nil {
			t.Errorf("%q is left, want (a); %v", left, err)
		}
	})
}
