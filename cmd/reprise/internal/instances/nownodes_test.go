package instances

import (
	"strings"
	"testing"

	"github.com/reprise-run/reprise/history"
)

func TestNowNamesTheProblemsOfNodes(t *testing.T) {
	text := overviewText(history.Overview{NodeProblems: []string{"node a is down"}})
	if !strings.HasPrefix(text, "The cluster needs you: node a is down.") || strings.Contains(text, "Nothing") {
		t.Error(text)
	}
}
