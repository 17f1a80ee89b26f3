package main

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
)

func steer(id history.InstanceID, reason string) (api.None, error) {
	switch {
	case id == "none":
		return api.None{}, api.ErrNotFound
	case reason != "check":
		return api.None{}, errors.New("the request lacks its reason")
	}
	return api.None{}, nil
}

func restart(p api.RestartParams) (api.OneInstance, error) {
	if !p.AllowRepeats {
		return api.OneInstance{}, fmt.Errorf("%w: %s", api.ErrNotRestarted, history.RepeatsAdvice)
	}
	if as := cmp.Or(p.NewID, p.ID); as != "live" {
		return api.OneInstance{ID: as}, nil
	}
	return api.OneInstance{}, api.ErrNotEnded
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
