package calls

import (
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise/history"
)

func TestWhichFieldsOfMessagesAreNew(t *testing.T) {
	release := func(id uint64, name, paths string) *code {
		inputs := history.Inputs{Messages: map[string]string{"paid": paths}}
		return &code{id: id, Host: Host{Hub: "shop", Code: name, Release: name, Orchestrators: []string{"order"}, Inputs: inputs}}
	}
	for name, c := range map[string]struct {
		change func(other *code)
		want   []string
	}{
		"another release":  {func(*code) {}, []string{".discount"}},
		"on a node":        {func(c *code) { c.Hub = "" }, []string{".discount"}},
		"gone for long":    {func(c *code) { c.retired = true }, []string{".discount"}},
		"withdrawn":        {func(c *code) { c.withdrawn = true }, []string{".discount"}},
		"the same fields":  {func(c *code) { c.Inputs.Messages["paid"] = ".cents" }, nil},
		"the same release": {func(c *code) { c.Release = "v1" }, nil},
		"another task hub": {func(c *code) { c.Hub = "bank" }, nil},
		"another service":  {func(c *code) { c.Orchestrators = []string{"invoice"} }, nil},
	} {
		own, other := release(1, "v1", ".cents"), release(2, "v2", ".cents .discount")
		c.change(other)
		x := newIndex(map[codeKey]*code{own.key(): own, other.key(): other})
		for last, onReplay := range [][]string{0: c.want, 1: nil, 2: c.want} {
			got := x.newFieldsFor(reader{"shop", "order", own.id, uint64(last)})
			if !slices.Equal(got.Of("paid", false), c.want) || !slices.Equal(got.Of("paid", true), onReplay) {
				t.Errorf("%s, after release %d: got %v, want %v, and %v on replay", name, last, got, c.want, onReplay)
			}
		}
	}
}

func TestLeadersHearThatAReleaseIsForgotten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var told atomic.Int32
		f := newFleet(t, "v1", "v2")
		f.releases, f.router.cfg.Forgot = f.releases[:1], func() { told.Add(1) }
		f.router.Changed()
		if time.Sleep(remembered + time.Second); told.Load() != 1 { // simulated; v2 is forgotten
			t.Errorf("they are told %d times", told.Load())
		}
	})
}
