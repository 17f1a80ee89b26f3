package main

import (
	"strings"
	"testing"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
)

// repairBackend has an instance "i" whose activity 3 is in a back-off.
type repairBackend struct{ resolved chan api.ResolveParams }

func (b repairBackend) bindRepairs(h api.Handlers) {
	check := func(id history.InstanceID, task int32) (api.None, error) {
		switch {
		case id != "i":
			return api.None{}, api.ErrNotFound
		case task != 3:
			return api.None{}, api.ErrStale
		}
		return api.None{}, nil
	}
	answers(h, api.RetryActivity, func(p api.TaskParams) (api.None, error) { return check(p.ID, p.TaskID()) })
	answers(h, api.LetFail, func(p api.AnyInstance) (api.None, error) { return check(p.ID, 3) })
	answers(h, api.ResolveActivity, func(p api.ResolveParams) (api.None, error) {
		_, err := check(p.ID, p.TaskID())
		if err == nil {
			b.resolved <- p
		}
		return api.None{}, err
	})
	answers(h, api.PreviewResolve, func(p api.ResolveParams) (history.Preview, error) {
		return history.Preview{Refusal: "It has the result " + string(p.Result)}, nil
	})
}

func TestRepairOfActivities(t *testing.T) {
	b := serve(t)
	for _, c := range []struct {
		args   []string
		code   int
		stderr string
		want   string // what the cluster gets
	}{
		{args: []string{"let-fail", "i"}},
		{args: []string{"let-fail", "none"}, code: 3, stderr: `let fail "none": `},
		{args: []string{"let-fail", "@e@1"}, code: 3, stderr: `let fail "@e@1": `},
		{args: []string{"retry", "i", "3"}},
		{args: []string{"retry", "i", "#3"}},
		{args: []string{"retry", "i", "4"}, code: 5, stderr: `retry activity "i": `},
		{args: []string{"retry", "none", "3"}, code: 3, stderr: "no such instance"},
		{args: []string{"retry", "i"}, code: 2, stderr: "the number of an activity"},
		{args: []string{"retry", "@e@1"}, code: 3, stderr: `retry activity "@e@1": `},
		{args: []string{"resolve", "@e@1", "--failure", "x"}, code: 3, stderr: `resolve activity "@e@1": `},
		{args: []string{"resolve", "i", "--failure", "x"}, code: 2, stderr: "the number of an activity"},
		{args: []string{"retry", "i", "charge"}, code: 2, stderr: `"charge" is not the number of an activity`},
		{args: []string{"retry", "@e@1", "3"}, code: 2, stderr: "is the ID of an entity"},
		{args: []string{"resolve", "i", "3", "--result", `{"a": 1}`}, want: `{"a": 1}`},
		{args: []string{"resolve", "i", "3", "--failure", "no luck"}, want: "failure: no luck"},
		{args: []string{"resolve", "i", "4", "--result", "null"}, code: 5, stderr: `resolve activity "i": `},
		{args: []string{"resolve", "i", "3", "--result", "{"}, code: 2, stderr: "not JSON"},
		{args: []string{"resolve", "i", "3", "--failure="}, code: 2, stderr: "--failure is empty"},
		{args: []string{"resolve", "i", "3"}, code: 2, stderr: "either --result or --failure"},
		{args: []string{"resolve", "i", "3", "--result", "1", "--failure", "x"}, code: 2, stderr: "either --result or --failure"},
		{args: []string{"retry", "--name", "order"}, code: 2, stderr: "--waits-for activity:NAME"},
		{args: []string{"resolve", "--waits-for", "timer", "--failure", "x"}, code: 2, stderr: "--waits-for activity:NAME"},
		{args: []string{"resolve", "i", "3", "--result", "1", "--dry-run"}, code: 5, stderr: "It has the result 1"},
	} {
		got := try(t, "", c.args...)
		if got.code != c.code || got.stdout != "" || !strings.Contains(got.stderr, c.stderr) {
			t.Errorf("%q: code %d, %q, %q; want %d, %q", c.args, got.code, got.stdout, got.stderr, c.code, c.stderr)
		}
		if c.want == "" {
			continue
		}
		r := <-b.resolved
		text := string(r.Result)
		if r.Failure != nil {
			text += "failure: " + r.Failure.Message
		}
		if text != c.want {
			t.Errorf("%q: the cluster got %q, want %q", c.args, text, c.want)
		}
	}
}
