package archive

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"
)

func TestFilesOfTheSameMoment(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "000000.000000.gz"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for i := 1; i <= 2; i++ {
		f, name, err := createPart(dir, time.Time{}, ".gz")
		if err != nil || f.Close() != nil || filepath.Base(name) != fmt.Sprintf("000000.%06d.gz", i) {
			t.Fatal(name, err)
		}
	}
	if all, err := os.ReadDir(dir); len(all) != 3 {
		t.Error(all, err)
	}
}
