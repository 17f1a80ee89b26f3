package reason

import "testing"

func TestWithoutInputs(t *testing.T) {
	const head = "It is parked: nondeterministic orchestrator: at event 3 the history says: "
	for text, want := range map[string]string{
		`card input="x"`: `card input="x"`,
		head + `#0 TaskScheduled "a" input="VISA (at home)"; the code does: #0 TaskScheduled "b" input=7 (at shop.go:12).`: head + `TaskScheduled "a"; the code does: TaskScheduled "b" (at shop.go:12).`,
		head + `nothing; the code does: #0 TaskScheduled "b" input=7 (at shop.go:12)`:                                      head + `nothing; the code does: TaskScheduled "b" (at shop.go:12)`,
		head + `#0 TaskScheduled "a" input="VISA (at ho…`:                                                                  head + `TaskScheduled "a"`,
	} {
		if got := WithoutInputs(text); got != want || WithoutInputs(got) != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
