package calls

import (
	"testing"

	"github.com/reprise-run/reprise/history"
)

// A withdrawn release keeps its jobs, and a job that a release has started needs a release that takes its input.
func TestAReleaseHasTheJobsOfItsActivities(t *testing.T) {
	r := &Router{cfg: Config{KeepsRuns: func(history.TaskHub, string) bool { return true }, BoundAs: func(w history.Work) history.Work { return w }}}
	c := &code{id: 7, Host: Host{Hub: "shop", Release: "v1", Activities: []string{"mail"}, Inputs: history.Inputs{Activities: map[string]string{"mail": "its type"}}}}
	r.index.Store(&index{codes: map[codeKey]*code{c.key(): c}})
	for name, want := range map[string]string{"activity:mail": "its type", "activity:sms": ""} {
		job := history.WorkOf("shop", name, "")
		input, _, binds := r.Binding(job, c.id)
		if kept := r.IsKept(job, nil, "v1"); input != want || binds != (want != "") || kept != binds {
			t.Errorf("%s: input %q, bound %v, kept %v", name, input, binds, kept)
		}
	}
}
