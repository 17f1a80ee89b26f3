package reprisetest_test

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
)

// paddingCodec encodes a value differently each time, as encryption does.
type paddingCodec struct {
	reprise.Codec
	calls atomic.Int32
}

func (c *paddingCodec) Encode(v any) ([]byte, error) {
	p, err := c.Codec.Encode(v)
	return append(p, strings.Repeat(" ", int(c.calls.Add(1)%100))...), err
}

// The code publishes "a" and continues as new. Then it calls an activity that fails in all lives
// but the last, and publishes the letters of that life. At a space, it waits.
func TestRewindSkipsWhatWasPublished(t *testing.T) {
	many := strings.Repeat("x", 4200)
	for name, tc := range map[string]struct {
		stream              reprise.Stream[string]
		lives, writes, want string
	}{
		"the same items":        {spoken, "bb c,bb cd,b bc dba", "", "abbcdba"},
		"an earlier execution":  {spoken, "b,a", "", "aba"},
		"behind a new item":     {spoken, "b..,c. .", "", "ab..c.."},
		"behind a written item": {spoken, ".,.", "w", "a.w."},
		"in any order":          {spoken.SkipRepeats(), "!bc,a cbb", "w", "a!bcwab"},
		"too many":              {spoken, many + ",y", "", "a" + many + "y"},
	} {
		t.Run(name, func(t *testing.T) {
			bothWays(t, func(t *testing.T, start starter) {
				var life atomic.Int32
				r, ctx, lives := reprise.NewRegistry(reprise.WithCodec(&paddingCodec{Codec: reprise.JSON})), t.Context(), strings.Split(tc.lives, ",")
				reprise.Bind(r, speak, reprise.NoOutput(func(ctx context.Context, _ reprise.None) error {
					if int(life.Load()) < len(lives)-1 {
						return reprise.NonRetryable(errStutter)
					}
					return sayAll(ctx, spoken, tc.writes)
				}))
				talk := reprise.NewOrchestrator[bool, reprise.None]("talk")
				reprise.Bind(r, talk, reprise.NoOutput(func(o *reprise.Orchestration, continued bool) error {
					if !continued {
						return errors.Join(o.Sleep(time.Millisecond), tc.stream.Publish(o, "a"), talk.ContinueAsNew(o, true))
					}
					_, err := speak.Call(o, reprise.None{})
					//reprisevet:ignore it stands for a new release
					for _, letter := range lives[life.Load()] {
						if letter == ' ' {
							err = errors.Join(err, o.Sleep(time.Millisecond))
						} else if other := tc.stream.Publish(o, string(letter)); other != nil {
							return other
						}
					}
					return err
				}))
				s := start(t, r)
				c := s.Client()
				_, err := client.Run(ctx, c, talk, false, client.WithID("talk"))
				for range lives[1:] {
					_, waited := c.Wait(ctx, "talk")
					succeeds(t, err, waited)
					life.Add(1)
					if err = c.Rewind(ctx, "talk", ""); lives[0] == many {
						if err == nil || !strings.Contains(err.Error(), "--allow-repeats") {
							t.Fatalf("the rewind returned %v", err)
						}
						err = c.RewindWith(ctx, "talk", client.RewindOptions{Undone: history.Undone("").AllowRepeats()})
					}
					if life.Load() == 2 {
						s.Crash()
					}
				}
				got := ""
				for item, read := range client.Read(ctx, c, "talk", spoken, client.FinalOnly()) {
					succeeds(t, err, read)
					got += item.Value
				}
				if got != tc.want {
					t.Errorf("got %q, want %q", got, tc.want)
				}
			})
		})
	}
}

func TestEndMarkFollowsItemsKeptAtHeartbeats(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		c := start(t, speaker(func(ctx context.Context) error {
			return reprise.NonRetryable(errors.Join(sayAll(ctx, spoken.KeepAtHeartbeats(), "w"), reprise.Heartbeat(ctx, 1), errStutter))
		})).Client()
		wantAfterRewind(t, c, "", "(w)w)")
	})
}

// The instance fails while the result waits for it. So the rewind appends the item again.
func TestEndMarkFollowsItemsAppendedAgain(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		var calls atomic.Int32
		r, check := reprise.NewRegistry(), reprise.NewActivity[int, int]("check")
		reprise.Bind(r, speak, reprise.NoOutput(func(ctx context.Context, _ reprise.None) error { return sayAll(ctx, spoken, "w") }))
		reprise.Bind(r, check, func(context.Context, int) (int, error) {
			if calls.Add(1) > 1 {
				return 0, nil
			}
			time.Sleep(time.Second) // simulated; the other result arrives
			return 0, reprise.NonRetryable(errStutter)
		})
		reprise.Bind(r, speaking, reprise.NoOutput(func(o *reprise.Orchestration, in reprise.None) error {
			text, slept := speak.Start(o, in), o.Sleep(time.Millisecond)
			_, err := check.Call(o, 0, reprise.Local())
			if err == nil {
				_, err = text.Await(o)
			}
			return errors.Join(slept, err, spoken.Publish(o, "."))
		}))
		wantAfterRewind(t, start(t, r).Client(), "", ".w.")
	})
}

func TestRedoPublishesAgain(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		r := reprise.NewRegistry()
		reprise.Bind(r, speak, reprise.NoOutput(func(context.Context, reprise.None) error { return reprise.NonRetryable(errStutter) }))
		reprise.Bind(r, limitedCall, func(context.Context, int) (int, error) { return 0, nil })
		reprise.Bind(r, speaking, reprise.NoOutput(func(o *reprise.Orchestration, in reprise.None) (err error) {
			var s reprise.Saga
			defer s.Compensate(o, &err)
			_, err = reprise.Step(o, &s, limitedCall, limitedCall, 0).Await(o)
			if err = errors.Join(err, spoken.Publish(o, "a"), spoken.SkipRepeats().Publish(o, "b")); err == nil {
				_, err = speak.Call(o, in)
			}
			return err
		}))
		wantAfterRewind(t, start(t, r).Client(), history.RedoUndone, "aba")
	})
}

// wantAfterRewind runs the orchestration until it fails, rewinds it, and checks its final items.
func wantAfterRewind(t *testing.T, c *client.Client, undone history.Undone, want string) {
	t.Helper()
	if _, _, err := listen(t, c); err == nil {
		t.Fatal("it has not failed")
	}
	succeeds(t, c.RewindWith(t.Context(), "talk", client.RewindOptions{Undone: undone}))
	wantSpoken(t, c, want)
}
