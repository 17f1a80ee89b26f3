package main

import (
	"fmt"
	"strings"
	"testing"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster"
)

func stopCost(q api.SafeToStopParams) (api.StopCost, error) {
	switch {
	case q.Zone != "":
		return api.StopCost{Partitions: []string{"group 1 needs zone " + q.Zone}}, nil
	case len(q.Nodes) != 1:
		return api.StopCost{Partitions: []string{"group 1 needs " + strings.Join(q.Nodes, "+")}}, nil
	}
	node := q.Nodes[0]
	switch node {
	case "n1":
		return api.StopCost{}, nil
	case "n2":
		return api.StopCost{Code: []string{"only n2 can run the activity a"}}, nil
	case "n4":
		return api.StopCost{Activities: []string{"mail runs again"}, AtMostOnce: []string{"charge fails"}}, nil
	case "n3":
		return api.StopCost{Partitions: []string{"group 1 has no majority", "group 2 has none, too"}}, nil
	}
	return api.StopCost{}, fmt.Errorf("%w: %q", cluster.ErrNoNode, node)
}

func TestSafeToStop(t *testing.T) {
	serve(t)
	for args, want := range map[string]outcome{
		"":                                 {code: 2, stderr: "name either nodes, or a zone"},
		"n1 --wait":                        {code: 0},
		"n2":                               {code: 5, stderr: "reprise: the node must not stop now:\nonly n2 can run the activity a\n"},
		"n2 --ignore-code":                 {code: 0},
		"n2 --ignore-code -o json":         {code: 0, stdout: `{"partitions":[],"code":[]}`},
		"n3 --ignore-code":                 {code: 5, stderr: ":\ngroup 1 has no majority\ngroup 2 has none, too\nreprise: each partition needs"},
		"n3 -o json":                       {code: 5, stderr: "group 1", stdout: `{"partitions":["group 1 has no majority","group 2 has none, too"],"code":[]}`},
		"n3 --wait --timeout 100ms":        {code: 6, stderr: "(--timeout):\ngroup 1 has no majority\n"},
		"n4 --wait --ignore-at-most-once":  {code: 0, stderr: "reprise: warning: charge fails\nreprise: warning: mail runs again\n"},
		"n4 -o json --ignore-at-most-once": {code: 0, stdout: `{"partitions":[],"code":[],"activities":["mail runs again"],"atMostOnce":["charge fails"]}`},
		"n4":                               {code: 5, stderr: "warning: mail runs again\nreprise: the node must not stop now:\ncharge fails\n"},
		"n9 --wait":                        {code: 3, stderr: `no such node: "n9"`},
		"n1 --address 127.0.0.1:1 --wait --timeout 100ms": {code: 4, stderr: "not reachable"},
	} {
		got := try(t, "", append([]string{"cluster", "safe-to-stop"}, strings.Fields(args)...)...)
		stdout := strings.NewReplacer(" ", "", "\n", "").Replace(got.stdout)
		if got.code != want.code || !strings.Contains(got.stderr, want.stderr) || stdout != strings.ReplaceAll(want.stdout, " ", "") {
			t.Errorf("%q: %+v, want %+v", args, got, want)
		}
	}
}
