package cli

import (
	"strings"
	"testing"

	"github.com/reprise-run/reprise/client"
)

func TestNoteNamesPreflight(t *testing.T) {
	nodes := []client.Node{{}, {Withheld: []string{`"order.place" has not passed preflight: it would park 3 of its open instances`}}}
	for name, want := range map[string]string{"order.place": "has not passed preflight", "order": "no node has code"} {
		if got := UnboundNote(nodes, nil, name, "it waits"); !strings.Contains(got, want) {
			t.Errorf("%s: %q, want %q", name, got, want)
		}
	}
}
