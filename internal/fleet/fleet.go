package fleet

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/reprise-run/reprise/history"
)

// Release has the Go workers that run the same code with the same labels.
type Release struct {
	// Name is that of the program, shortened if it is a hash. Reprise is the release of Reprise in it.
	Name, Reprise string
	Labels        string
	Runs          string
	// Withheld has a sentence, without its full stop, for each name that some of the workers do not run.
	Withheld []string
	Workers  []history.Worker // by name
	Stopping int
	Blocked  int
	// Limits and Running are sums, as in [history.Worker].
	Limits, Running [history.WorkKinds]int
}

// Of returns the releases of the Go workers, the one that connected first at the top, and the other workers.
func Of(workers []history.Worker) (releases []*Release, others []history.Worker) {
	type key struct{ program, code, labels string }
	byKey := make(map[key]*Release)
	for _, w := range workers {
		if w.Go == nil {
			others = append(others, w)
			continue
		}
		k := key{w.Go.Program, w.Go.Code, history.DescribeLabels(w.Go.Labels)}
		if byKey[k] == nil {
			byKey[k] = &Release{Name: w.Go.ShortProgram(), Reprise: w.Go.Release, Labels: k.labels}
			releases = append(releases, byKey[k])
		}
		byKey[k].add(w)
	}
	slices.SortStableFunc(releases, func(a, b *Release) int {
		return byAge(slices.MinFunc(a.Workers, byAge), slices.MinFunc(b.Workers, byAge))
	})
	for _, r := range releases {
		slices.SortStableFunc(r.Workers, func(a, b history.Worker) int { return cmp.Compare(a.Name, b.Name) })
		r.describeCode()
	}
	return releases, others
}

func byAge(a, b history.Worker) int { return a.Connected.Compare(b.Connected) }

func (r *Release) add(w history.Worker) {
	r.Workers = append(r.Workers, w)
	switch State(w) {
	case "stopping":
		r.Stopping++
	case "blocked":
		r.Blocked++
	}
	for kind := range history.WorkKinds {
		r.Limits[kind] += w.Limits[kind]
		r.Running[kind] += w.Running[kind]
	}
}

// describeCode sets Runs and Withheld. Copies differ while some of them are still being checked.
func (r *Release) describeCode() {
	r.Runs = slices.MinFunc(r.Workers, func(a, b history.Worker) int { return len(a.Go.Withheld) - len(b.Go.Withheld) }).Runs()
	reasons, counts := make(map[string]string), make(map[string]int)
	for _, w := range r.Workers {
		for name, reason := range w.Go.Withheld {
			reasons[name] = reason
			counts[name]++
		}
	}
	for _, name := range slices.Sorted(maps.Keys(reasons)) {
		r.Withheld = append(r.Withheld, fmt.Sprintf("%q has not passed preflight on %d of %d: %s", name, counts[name], len(r.Workers), reasons[name]))
	}
}

// String says in one line how many workers there are, and of what.
func (r *Release) String() string {
	var text strings.Builder
	fmt.Fprintf(&text, "%d of release %s", len(r.Workers), r.Name)
	if r.Labels != "" {
		text.WriteString(" with " + r.Labels)
	}
	if r.Workers[0].Go.Withdrawn {
		text.WriteString(" (withdrawn)")
	}
	if r.Stopping > 0 {
		fmt.Fprintf(&text, " (%d stopping)", r.Stopping)
	}
	if r.Blocked > 0 {
		fmt.Fprintf(&text, " (%d blocked)", r.Blocked)
	}
	return text.String()
}

// maxSummarized bounds the releases in a summary.
const maxSummarized = 5

// Summary says in one line which Go workers there are; empty if there are none.
func Summary(workers []history.Worker) string {
	releases, _ := Of(workers)
	var parts []string
	for _, r := range releases[:min(len(releases), maxSummarized)] {
		parts = append(parts, r.String())
	}
	if len(releases) > maxSummarized {
		parts = append(parts, "and others")
	}
	if older := olderWorkers(workers); older != "" {
		parts = append(parts, older)
	}
	return strings.Join(parts, "; ")
}

// State says in a word whether a Go worker takes work.
func State(w history.Worker) string {
	switch {
	case w.Go.Withdrawn:
		return "withdrawn"
	case w.Go.Blocked:
		return "blocked"
	case w.Go.Stopping:
		return "stopping"
	case len(w.Go.Withheld) > 0:
		return "withholding"
	}
	return "ready"
}
