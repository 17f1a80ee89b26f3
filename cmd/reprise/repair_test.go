package main

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/reprise-run/reprise/partition/leader"
)

// repairBackend has an instance "i" whose activity 3 is in a back-off.
type repairBackend struct{ resolved chan leader.ResolveRequest }

func (b repairBackend) check(a leader.PendingActivity, who leader.RequestIdentity) error {
	switch {
	case who.ID == "":
		return fmt.Errorf("%w: no identity", leader.ErrInvalid)
	case a.Instance.ID != "i":
		return leader.ErrNotFound
	case a.TaskID != 3:
		return leader.ErrStale
	}
	return nil
}

func (b repairBackend) RetryNow(_ context.Context, r leader.RetryNowRequest) error {
	return b.check(r.Activity, r.Identity)
}

func (b repairBackend) LetFail(_ context.Context, r leader.LetFailRequest) error {
	return b.check(leader.PendingActivity{Instance: r.Instance, TaskID: 3}, r.Identity)
}

func (b repairBackend) Resolve(_ context.Context, r leader.ResolveRequest) error {
	if err := b.check(r.Activity, r.Identity); err != nil {
		return err
	}
	b.resolved <- r
	return nil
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
		{args: []string{"let-fail", "none"}, code: 3, stderr: `let "none" fail: `},
		{args: []string{"let-fail", "@e@1"}, code: 3, stderr: `let "@e@1" fail: `},
		{args: []string{"retry", "i", "3"}},
		{args: []string{"retry", "i", "#3"}},
		{args: []string{"retry", "i", "4"}, code: 5, stderr: `retry activity 4 of "i": `},
		{args: []string{"retry", "none", "3"}, code: 3, stderr: "no such instance"},
		{args: []string{"retry", "i"}, code: 2, stderr: "the number of an activity"},
		{args: []string{"retry", "@e@1"}, code: 3, stderr: `retry "@e@1": `},
		{args: []string{"resolve", "@e@1", "--failure", "x"}, code: 3, stderr: `resolve "@e@1": `},
		{args: []string{"resolve", "i", "--failure", "x"}, code: 2, stderr: "the number of an activity"},
		{args: []string{"retry", "i", "charge"}, code: 2, stderr: `"charge" is not the number of an activity`},
		{args: []string{"retry", "@e@1", "3"}, code: 2, stderr: "is the ID of an entity"},
		{args: []string{"resolve", "i", "3", "--result", `{"a": 1}`}, want: `{"a": 1}`},
		{args: []string{"resolve", "i", "3", "--failure", "no luck"}, want: "failure: no luck"},
		{args: []string{"resolve", "i", "4", "--result", "null"}, code: 5, stderr: `resolve activity 4 of "i": `},
		{args: []string{"resolve", "i", "3", "--result", "{"}, code: 2, stderr: "not JSON"},
		{args: []string{"resolve", "i", "3", "--failure="}, code: 2, stderr: "--failure is empty"},
		{args: []string{"resolve", "i", "3"}, code: 2, stderr: "either --result or --failure"},
		{args: []string{"resolve", "i", "3", "--result", "1", "--failure", "x"}, code: 2, stderr: "either --result or --failure"},
		{args: []string{"retry", "--name", "order"}, code: 2, stderr: "--waits-for activity:NAME"},
		{args: []string{"resolve", "--waits-for", "timer", "--failure", "x"}, code: 2, stderr: "--waits-for activity:NAME"},
		{args: []string{"resolve", "i", "3", "--result", "1", "--dry-run"}, code: 2, stderr: "only with filters"},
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
