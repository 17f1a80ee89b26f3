//go:build long

package main

import (
	"bufio"
	"context"
	"io"
	"strings"
	"testing"
)

// Notes go to standard error beside what a command has done; the exit code is 0.
func TestNotes(t *testing.T) {
	serve(t)
	for _, c := range []struct{ args, stdout, stderr string }{
		{"start unknown --id i", "i\n", `reprise: no node or worker has code for orchestration "unknown"; the start has succeeded, and the run waits until you start a worker that has it` + "\n"},
		{"start unknown --id i --wait", "{\"a\": [1]}\n", `reprise: no node or worker has code for orchestration "unknown"; the start has succeeded, and the run waits until you start a worker that has it` + "\n"},
		{"history new", "", `reprise: "new" has no events yet; "reprise status" shows what it waits for` + "\n"},
		{"history new -o json", "[]\n", ""},
		{"cancel i", "", "reprise: \"i\" had ended already: Completed; it stays as it is\n"},
		{"suspend i --reason check", "", "reprise: \"i\" had ended already: Completed; it stays as it is\n"},
		{"resume i --reason check", "", "reprise: \"i\" had ended already: Completed; it stays as it is\n"},
		{"terminate failed", "", "reprise: \"failed\" had ended already: Failed; it stays as it is\n"},
	} {
		t.Run(c.args, func(t *testing.T) {
			if got := try(t, "", strings.Fields(c.args)...); got != (outcome{0, c.stdout, c.stderr}) {
				t.Errorf("got %+v, want stdout %q, stderr %q", got, c.stdout, c.stderr)
			}
		})
	}
}

func TestWaitTellsOfAPark(t *testing.T) {
	serve(t)
	ctx, interrupt := context.WithCancel(t.Context())
	notes, stderr := io.Pipe()
	go func() {
		run(ctx, []string{"wait", "parked"}, strings.NewReader(""), io.Discard, stderr)
		_ = stderr.Close() // never fails
	}()
	note, err := bufio.NewReader(notes).ReadString('\n')
	if want := `reprise: "parked" is parked: it does otherwise; see reprise why parked`; err != nil || !strings.HasPrefix(note, want) {
		t.Errorf("got %q and the error %v, want %q", note, err, want)
	}
	interrupt()
	_, _ = io.Copy(io.Discard, notes) // until the command has ended
}

// What parked an instance is told once.
func TestStatusOfParked(t *testing.T) {
	serve(t)
	got := try(t, "", "status", "parked").stdout
	for _, want := range []string{"Parked            it does otherwise\n", "Waits for         fitting code\n", "Waits for         event \"go\"\n"} {
		if !strings.Contains(got, want) {
			t.Errorf("want %q in\n%s", want, got)
		}
	}
	if n := strings.Count(got, "otherwise"); n != 1 {
		t.Errorf("told %d times:\n%s", n, got)
	}
}
