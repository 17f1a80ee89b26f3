package dose

import (
	"os"
	"testing"
)

// Full reports whether this is a run with the full doses.
func Full() bool { return os.Getenv("REPRISE_TEST_LONG") == "1" }

// Of returns the value for this kind of run.
func Of[T any](quick, full T) T {
	if Full() {
		return full
	}
	return quick
}

// FullOnly skips the test in a quick run. The reason says what makes it slow.
func FullOnly(t testing.TB, reason string) {
	t.Helper()
	if !Full() {
		t.Skipf("%s; make test-long runs it", reason)
	}
}
