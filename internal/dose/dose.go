package dose

import (
	"flag"
	"os"
	"strings"
	"testing"
)

// Switch is the environment variable that turns on the full doses, if it is 1.
const Switch = "REPRISE_TEST_LONG"

// Full reports whether this is a run with the full doses.
func Full() bool { return os.Getenv(Switch) == "1" || hasOwnFlag(flag.CommandLine) }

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
		t.Skipf("%s; run it with %s=1, or make test-long", reason, Switch)
	}
}

// hasOwnFlag reports whether a flag is set that does not belong to the testing package.
func hasOwnFlag(flags *flag.FlagSet) (found bool) {
	flags.Visit(func(f *flag.Flag) { found = found || !strings.HasPrefix(f.Name, "test.") })
	return found
}
