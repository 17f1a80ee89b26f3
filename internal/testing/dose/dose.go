package dose

import (
	"flag"
	"math/rand/v2"
	"os"
	"strings"
	"testing"
)

// Switch is the environment variable that selects the run.
const Switch = "REPRISE_TEST_LONG"

// Full reports whether this is a run with the full doses.
func Full() bool { return os.Getenv(Switch) == "ci" || Proving() }

// Proving reports whether this run has all tests, also those that call [ProofOnly].
func Proving() bool { return os.Getenv(Switch) == "1" || hunting() }

func hunting() bool { return os.Getenv(Switch) == "hunt" || hasOwnFlag(flag.CommandLine) }

// Hunt returns large in a hunt, and usual in all other runs.
func Hunt[T any](usual, large T) T {
	if hunting() {
		return large
	}
	return usual
}

// Seed returns a new seed in a hunt, and the fixed one in all other runs. A test that fails must print it.
func Seed(fixed uint64) uint64 { return Hunt(fixed, 1+rand.Uint64N(1<<62)) }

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

// ProofOnly skips the test in a quick run and in CI. A test that starts real processes calls it, unless it is one
// of the dozen that docs/internals/testing.md lists. The reason says what it starts.
func ProofOnly(t testing.TB, reason string) {
	t.Helper()
	if !Proving() {
		t.Skipf("%s; run it with %s=1, or make test-all", reason, Switch)
	}
}

// hasOwnFlag reports whether a flag is set that does not belong to the testing package.
func hasOwnFlag(flags *flag.FlagSet) (found bool) {
	flags.Visit(func(f *flag.Flag) { found = found || !strings.HasPrefix(f.Name, "test.") })
	return found
}
