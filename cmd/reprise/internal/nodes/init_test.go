package nodes

import (
	"os"
	"path/filepath"
	"testing"
)

func TestFailedWriteLeavesNothing(t *testing.T) {
	work := t.TempDir()
	if err := writeTree(filepath.Join(work, "half"), map[string]string{"a": "", "a/b": ""}); err == nil {
		t.Error("a is both a file and a directory")
	}
	if left, err := os.ReadDir(work); err != nil || len(left) > 0 {
		t.Errorf("left %v, %v", left, err)
	}
}
