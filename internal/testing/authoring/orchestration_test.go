package authoring_test

import (
	"bytes"
	"fmt"
	"log/slog"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/history"
)

func TestRepeatable(t *testing.T) {
	var logged bytes.Buffer
	r := both(t, with(func(o *reprise.Orchestration, _ int) (any, error) {
		a, x := o.NewID(), o.Rand().IntN(1_000_000)
		o.Log().Info("first")
		if _, err := double.Call(o, x%10); err != nil {
			return nil, err
		}
		o.Log().With("k", "v").WithGroup("g").Info("second")
		b, y := o.NewID(), o.Rand().IntN(1_000_000)
		if a == b || len(a) != 36 || x == y {
			return nil, fmt.Errorf("%s %s %d %d", a, b, x, y)
		}
		return []any{o.InstanceID(), o.ExecutionID(), o.TaskHub(), a, b, x, y}, nil
	}, reprise.WithLogger(slog.New(slog.NewTextHandler(&logged, nil)))), "test", "1")
	_ = output(t, r)
	// Twice, because both runs the orchestration twice.
	if n := strings.Count(logged.String(), "msg=first"); n != 2 {
		t.Errorf("logged %d times:\n%s", n, &logged)
	}
	if n := strings.Count(logged.String(), "instance=instance"); n != 4 {
		t.Errorf("%d lines tell the instance:\n%s", n, &logged)
	}
}

func TestMisuse(t *testing.T) {
	var kept *reprise.Orchestration
	var foreign reprise.Future[int]
	for text, fn := range map[string]func(o *reprise.Orchestration){
		"zero Future":                func(o *reprise.Orchestration) { _, _ = reprise.Future[int]{}.Await(o) },
		"at least one future":        func(o *reprise.Orchestration) { _, _ = reprise.Race(o) },
		"with another":               func(o *reprise.Orchestration) { _, _ = foreign.Await(o) },
		"used after its end":         func(*reprise.Orchestration) { kept.Sleep(time.Second) },
		"made with the go statement": func(o *reprise.Orchestration) { elsewhere(func() { o.Sleep(time.Second) }) },
	} {
		first := &run{registry: with(func(o *reprise.Orchestration, _ int) (any, error) {
			kept, foreign = o, double.Start(o, 1)
			return nil, nil
		})()}
		first.start(t, "test", "1")
		r := &run{registry: with(func(o *reprise.Orchestration, _ int) (any, error) { fn(o); return nil, nil })()}
		if end := r.start(t, "test", "1"); end.Failure == nil || !strings.Contains(end.Failure.Message, text) {
			t.Errorf("%s: %+v", text, end.Failure)
		}
	}
}

// An orchestrator sees its own changes of tags, also after it has continued as new.
func TestTags(t *testing.T) {
	r := both(t, with(func(o *reprise.Orchestration, n int) (any, error) {
		if n == 1 {
			return fmt.Sprint(o.Tags()), nil
		}
		if err := o.SetTag("stage", "paid"); err != nil {
			return nil, err
		}
		o.Tags()["stage"] = "a copy"
		if _, err := double.Call(o, n); err != nil {
			return nil, err
		}
		if err := o.SetTag("note", strings.Repeat("x", history.MaxTagsBytes)); err == nil {
			return nil, fmt.Errorf("a tag that is too long was set")
		}
		if err := o.SetTag("customer", "7"); err != nil {
			return nil, err
		}
		o.DeleteTag("customer")
		if err := o.SetTag("customer", "8"); err != nil {
			return nil, err
		}
		return nil, test.ContinueAsNew(o, 1)
	}), "test", "0")
	if got, want := output(t, r), `"map[customer:8 stage:paid]"`; got != want || !maps.Equal(r.tags, map[string]string{"customer": "8", "stage": "paid"}) {
		t.Errorf("%s, want %s; the instance has %v", got, want, r.tags)
	}
}
