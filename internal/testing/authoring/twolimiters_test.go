package authoring_test

import (
	"strings"
	"testing"

	"github.com/reprise-run/reprise"
)

func TestUsesOnceInEachList(t *testing.T) {
	a, b := reprise.Uses(reprise.NewLimiter("a")), reprise.Uses(reprise.NewLimiter("b"))
	if _, f := scheduledWith(t, reprise.NewActivity[int, int]("double", a, b)); f == nil || !strings.Contains(f.Message, `"a" and "b"`) {
		t.Errorf("two limiters in a declaration: %v", f)
	}
	once := reprise.NewActivity[int, int]("double", a)
	if task, f := scheduledWith(t, once, b); f != nil || task.Options.Limiter.Limiter != "b" {
		t.Errorf("a call with its own limiter is %+v: %v", task, f)
	}
	if _, f := scheduledWith(t, once, a, b); f == nil {
		t.Error("two limiters in a call are accepted")
	}
}
