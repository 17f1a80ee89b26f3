package main

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/partition/leader"
)

// steered suspends, resumes and restarts instances in the tests.
type steered struct{}

func (steered) Suspend(_ context.Context, r leader.SuspendRequest) error {
	return steer(r.Instance, r.Identity, r.Reason)
}

func (steered) Resume(_ context.Context, r leader.ResumeRequest) error {
	return steer(r.Instance, r.Identity, r.Reason)
}

func steer(ref leader.InstanceRef, who leader.RequestIdentity, reason string) error {
	switch {
	case ref.ID == "none":
		return leader.ErrNotFound
	case who.ID == "" || reason != "check":
		return errors.New("the request lacks something")
	}
	return nil
}

func (steered) Restart(_ context.Context, r cluster.RestartRequest) (leader.StartAnswer, error) {
	if r.As == "live" {
		return leader.StartAnswer{}, leader.ErrNotEnded
	}
	return leader.StartAnswer{Execution: r.Execution, Started: true}, nil
}

func TestSteeringCommands(t *testing.T) {
	serve(t)
	play(t, []wanted{
		{args: "suspend live --reason check"},
		{args: "resume live --reason check"},
		{args: "suspend none", code: 3},
		{args: "resume none", code: 3},
		{args: "suspend", code: 2, stderr: "ID | "},
		{args: "restart i", code: 5, stderr: "--allow-repeats"},
		{args: "restart --status failed", code: 5, stderr: "--allow-repeats"},
		{args: "restart i --allow-repeats", stdout: "i\n"},
		{args: "restart i --id j --allow-repeats", stdout: "j\n"},
		{args: "restart live --allow-repeats", code: 5, stderr: "has not ended"},
		{args: "restart i --id j --new-id", code: 2},
	})
}

func TestBadInputsStartNothing(t *testing.T) {
	file := filepath.Join(t.TempDir(), "inputs.jsonl")
	if err := os.WriteFile(file, []byte("1\n\n{\n3\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	serve(t)
	play(t, []wanted{
		{args: "start o --inputs " + file, code: 2, stderr: "line 3: "},
		{args: "start o --inputs " + file + " --id x", code: 2},
		{args: "start o --id-prefix x", code: 2, stderr: "--inputs"},
		{args: "start o --tag x", code: 2, stderr: "NAME=VALUE"},
		{args: "start o --at soon", code: 2, stderr: "is no time"},
	})
}
