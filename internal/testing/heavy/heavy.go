package heavy

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/reprise-run/reprise/internal/testing/dose"
)

// Run runs the tests and returns the exit code. In a run of all tests, it first waits until no other
// heavy package runs. If the lock file cannot be used, it prints the error and runs the tests anyway.
func Run(m *testing.M) int {
	flag.Parse() // flags can ask for all tests
	if !dose.Proving() {
		return m.Run()
	}
	name := filepath.Join(os.TempDir(), fmt.Sprintf("reprise-heavy-tests-%d.lock", os.Getuid()))
	release, err := lock(name)
	if err != nil {
		fmt.Fprintf(os.Stderr, "heavy: running without the lock that keeps heavy packages apart: %v\n", err)
	} else {
		defer release()
	}
	return m.Run()
}
