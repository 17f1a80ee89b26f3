package authoring_test

import (
	"context"
	"errors"
	"reflect"
	"strings"
	"testing"

	"github.com/reprise-run/reprise"
)

func TestBindErrors(t *testing.T) {
	r := reprise.NewRegistry()
	nothing := func(context.Context, int) (int, error) { return 0, nil }
	reprise.Bind(r, double, nothing)
	if err := r.Err(); err != nil {
		t.Fatal(err)
	}
	reprise.Bind(r, double, nothing)
	reprise.Bind(r, reprise.NewActivity[int, int](""), nothing)
	reprise.Bind(r, reprise.NewActivity[int, int]("nil"), nil)
	reprise.Bind(r, reprise.NewActivity[int, int]("retry", reprise.Retry(0, 0)), nothing)
	reprise.Bind(r, reprise.NewActivity[int, int]("codes", reprise.Retry(2, 0, reprise.NotOn(reprise.NewError(strings.Repeat("c", 9000), "no")))), nothing)
	reprise.Bind(r, reprise.NewActivity[int, int]("timeout", reprise.Timeout(-1)), nothing)
	reprise.Bind(r, reprise.NewActivity[int, chan int]("chan"), func(context.Context, int) (chan int, error) { return nil, nil })
	reprise.Bind(r, test, nil)
	want := []string{
		`activity "double": the name is bound already`, `activity "": the name is empty`, `activity "nil": the function is nil`,
		`activity "retry": retry policy with 0 attempts`,
		`activity "codes": retry policy with 1 error codes in NotOn, 9000 bytes in total; at most 8192 are allowed`, `activity "timeout": timeout of -1ns`, `activity "chan": json: unsupported type: chan int`,
		`orchestration "test": the function is nil`,
	}
	for _, text := range want {
		if err := r.Err(); err == nil || !strings.Contains(err.Error(), text) {
			t.Errorf("%v does not tell: %s", err, text)
		}
	}
	if names := r.Activities(); !reflect.DeepEqual(names, []string{"double"}) || len(r.Orchestrators()) != 0 {
		t.Errorf("bound: %v, %v", names, r.Orchestrators())
	}
}

func TestNoOutput(t *testing.T) {
	errGone := errors.New("gone")
	shut := reprise.NewOrchestrator[string, reprise.None]("close")
	release := reprise.NewActivity[string, reprise.None]("release")
	var ran []string
	registry := reprise.NewRegistry()
	reprise.Bind(registry, shut, reprise.NoOutput(func(o *reprise.Orchestration, item string) error {
		ran = append(ran, string(o.InstanceID()), item)
		return errGone
	}))
	reprise.Bind(registry, release, reprise.NoOutput(func(ctx context.Context, item string) error {
		ran = append(ran, item)
		return ctx.Err()
	}))
	if err := registry.Err(); err != nil {
		t.Fatal(err)
	}
	r := &run{registry: registry}
	if end := r.start(t, "close", `"lamp"`); end.Failure == nil || end.Failure.Message != "gone" || len(ran) != 2 || ran[1] != "lamp" {
		t.Errorf("%+v; ran with %q", end, ran)
	}
	fn, _ := registry.Activity("release")
	if out, failure := fn(t.Context(), []byte(`"lamp"`)); failure != nil || len(out) != 0 || len(ran) != 3 {
		t.Errorf("%q, %v; ran with %q", out, failure, ran)
	}

	missing := reprise.NewRegistry()
	reprise.Bind(missing, release, reprise.NoOutput[context.Context, string](nil))
	if err := missing.Err(); err == nil || !strings.Contains(err.Error(), "the function is nil") {
		t.Errorf("bound to nothing: %v", err)
	}
}
