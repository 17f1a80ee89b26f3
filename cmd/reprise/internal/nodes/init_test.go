package nodes

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestSettingsHaveOnlyAnEditionThatWasGiven(t *testing.T) {
	for _, edition := range []int{0, 2} {
		text := ClusterPlan{edition: edition}.settingsOf(plannedHost{name: "n1", host: "localhost"})
		if strings.Contains(text, "\nedition: 2\n") != (edition == 2) {
			t.Errorf("edition %d:\n%s", edition, text)
		}
	}
}

func TestFailedWriteLeavesNothing(t *testing.T) {
	work := t.TempDir()
	if err := writeTree(filepath.Join(work, "half"), map[string]string{"a": "", "a/b": ""}); err == nil {
		t.Error("a is both a file and a directory")
	}
	if left, err := os.ReadDir(work); err != nil || len(left) > 0 {
		t.Errorf("left %v, %v", left, err)
	}
}
