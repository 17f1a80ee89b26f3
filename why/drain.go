package why

import (
	"slices"
	"strings"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/reason"
)

// drains are the reasons whose subject is a list of drained nodes.
var drains = []reason.Code{reason.Drained, reason.WorkersDrained, reason.WorkersSentAway, reason.ActivityDrained}

// onDrain returns the advice for work that waits because nodes are drained; nil if the cause is another one.
func onDrain(c history.Cause) []Advice {
	if !slices.Contains(drains, codeOf(c)) {
		return nil
	}
	node, _, _ := strings.Cut(c.WithCode().Subject, ", ")
	undo := append(showCluster(), "drain", node, "--undo")
	if strings.HasPrefix(node, "-") {
		undo = append(showCluster(), "drain", "--undo", "--", node) // or the name could act as a flag
	}
	other := "Or start another node with the same code and labels"
	if c.OnWorker || c.OnGoWorker {
		other = "Or connect a worker to another node"
	}
	return []Advice{{"Give " + node + " work again", undo}, {Text: other}}
}
