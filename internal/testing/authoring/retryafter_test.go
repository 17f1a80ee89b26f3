package authoring_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/history"
)

func TestFailuresKeepTheWait(t *testing.T) {
	busy := reprise.NewError("too_busy", "busy")
	deep := reprise.HoldAll(busy, time.Minute)
	for range 2 * history.MaxFailureDepth {
		deep = fmt.Errorf("deeper: %w", deep)
	}
	wide := append(slices.Repeat([]error{errors.New(strings.Repeat("x", 4<<10))}, 2*history.MaxFailureInner), reprise.RetryAfter(busy, time.Minute))
	passedOn := reprise.ErrorOf(reprise.JSON, reprise.FailureOf(reprise.JSON, reprise.HoldAll(busy, time.Hour)))
	for name, c := range map[string]struct {
		err       error
		wait, all time.Duration
	}{
		"own":          {reprise.RetryAfter(busy, time.Minute), time.Minute, 0},
		"all":          {reprise.HoldAll(busy, time.Minute), time.Minute, time.Minute},
		"wrapped":      {fmt.Errorf("ask: %w", reprise.RetryAfter(busy, time.Minute)), time.Minute, 0},
		"both":         {reprise.RetryAfter(reprise.HoldAll(busy, time.Second), time.Minute), time.Minute, time.Second},
		"final":        {reprise.NonRetryable(reprise.HoldAll(busy, time.Minute)), time.Minute, time.Minute},
		"past":         {reprise.HoldAll(busy, -time.Second), 0, 0},
		"endless":      {reprise.RetryAfter(busy, 1<<63-1), history.MaxRetryAfter, 0},
		"deep":         {deep, time.Minute, time.Minute},
		"wide":         {errors.Join(wide...), time.Minute, 0},
		"passed on":    {fmt.Errorf("child: %w", passedOn), 0, 0},
		"marked again": {reprise.RetryAfter(passedOn, time.Second), time.Second, 0},
	} {
		f := reprise.FailureOf(reprise.JSON, c.err)
		if f.RetryAfter() != c.wait || f.HoldAll() != c.all {
			t.Errorf("%s: waits %v and holds %v, want %v and %v", name, f.RetryAfter(), f.HoldAll(), c.wait, c.all)
		}
		if err := reprise.ErrorOf(reprise.JSON, f); !errors.Is(err, busy) || !errors.Is(c.err, busy) {
			t.Errorf("%s: the mark hides the error", name)
		}
	}
	if err := errors.Join(reprise.RetryAfter(nil, time.Second), reprise.HoldAll(nil, time.Second)); err != nil {
		t.Errorf("no error has become %v", err)
	}
	if err := reprise.ErrorOf(reprise.JSON, reprise.FailureOf(reprise.JSON, reprise.RetryAfter(errors.New("429"), time.Second))); err.Error() != "429" {
		t.Errorf("the mark has changed the text to %q", err)
	}
}

func TestSpentStaysInBounds(t *testing.T) {
	var got []int64
	ctx := reprise.ContextWithPulse(t.Context(), reprise.Pulse{Spent: func(units int64) { got = append(got, units) }})
	for _, ctx := range []context.Context{t.Context(), reprise.ContextWithPulse(t.Context(), reprise.Pulse{}), ctx} {
		for _, units := range []int64{7, 0, -1, 1<<63 - 1} {
			reprise.Spent(ctx, units)
		}
	}
	if want := []int64{7, 0, history.MaxQuotaAmount}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
