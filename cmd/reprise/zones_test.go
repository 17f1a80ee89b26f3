package main

import (
	"strings"
	"testing"
)

func TestSafeToStopMany(t *testing.T) {
	serve(t)
	t.Setenv("REPRISE_ZONE", "own")
	for args, want := range map[string]outcome{
		"n1":          {code: 0},
		"n1 n2":       {code: 5, stderr: "the nodes must not stop together now:\ngroup 1 needs n1+n2\n"},
		"--zone a":    {code: 5, stderr: "group 1 needs zone a\n"},
		"":            {code: 2, stderr: "name either nodes, or a zone"},
		"--zone=":     {code: 2, stderr: "name either nodes, or a zone"},
		"n1 --zone a": {code: 2, stderr: "name either nodes, or a zone"},
	} {
		got := try(t, "", append([]string{"cluster", "safe-to-stop"}, strings.Fields(args)...)...)
		if got.code != want.code || !strings.Contains(got.stderr, want.stderr) {
			t.Errorf("%q: %+v, want %+v", args, got, want)
		}
	}
}
