package history

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/reprise-run/reprise/internal/pack"
)

// Worker describes a program that is connected to a node, and runs code: by the Durable Task protocol, or in Go.
// Its arrays have an item for each kind of work: orchestrators, activities and entities.
type Worker struct {
	// ID is unique in the cluster. A program that connects again gets a new one.
	ID string `json:"id"`
	// Name is what the program calls itself, or else its address. Agent names its SDK.
	Name      string    `json:"name"`
	Agent     string    `json:"agent"`
	Node      string    `json:"node"`
	Hub       TaskHub   `json:"taskHub"`
	Connected time.Time `json:"connected"`
	// Answered is when it last answered or abandoned a work item that was still its own. Zero: it never has.
	Answered time.Time `json:"answered,omitzero"`
	// Disconnected is set if it has disconnected with work items that it may still answer. It gets no new ones.
	Disconnected time.Time `json:"disconnected,omitzero"`
	// Filter says what it runs. Nil: every name that no Go, TypeScript or Python program binds.
	Filter *WorkFilter `json:"filter,omitempty"`
	// Names has the names of Filter as the worker spells them, sorted, for each kind. Nil: they are not known.
	Names *[WorkKinds][]string `json:"names,omitempty" msgpack:",omitempty"`
	// Limits says how many work items of each kind it takes at a time, and Running how many it has. If it states no
	// limit for activities, that number follows what it shows that it can do.
	Limits  [WorkKinds]int `json:"limits"`
	Running [WorkKinds]int `json:"running"`
	// Ahead is only set for an answer to "why": the work item in question may wait in the worker, behind so many activities.
	Ahead int `json:"-" msgpack:",omitempty"`
	// Go is set for a worker of the Go package worker. It has Names and no Filter.
	Go *GoWorker `json:"go,omitempty" msgpack:",omitempty"`
}

// Runs says for people which code the worker asks for.
func (w Worker) Runs() string {
	if w.Filter == nil && w.Go == nil {
		return "every name that no Go program binds"
	}
	var kinds []string
	for kind, label := range []string{"orchestrators: ", "activities: ", "entities: "} {
		listed := w.listed(WorkKind(kind))
		names := slices.Sorted(maps.Keys(listed))
		for i, name := range names {
			if versions := listed[name]; len(versions) > 0 {
				names[i] += "@" + strings.Join(versions, "|")
			}
		}
		if len(names) > 0 {
			kinds = append(kinds, label+strings.Join(names, ", "))
		}
	}
	if kinds == nil {
		return "nothing"
	}
	return strings.Join(kinds, "; ")
}

// WorkKind says which kind of code a work item runs.
type WorkKind uint8

// The kinds of work, and their number.
const (
	OrchestratorWork WorkKind = iota
	ActivityWork
	EntityWork
	WorkKinds
)

func (k WorkKind) String() string { return [...]string{"orchestrator", "activity", "entity"}[k] }

// Work names the code that a work item needs.
type Work struct {
	Hub     TaskHub
	Kind    WorkKind
	Name    string
	Version string
}

// WorkOf returns the code of an instance. The name of an entity begins with "@".
func WorkOf(hub TaskHub, name, version string) Work {
	if entity, ok := strings.CutPrefix(name, "@"); ok {
		return Work{Hub: hub, Kind: EntityWork, Name: entity}
	}
	return Work{Hub: hub, Kind: OrchestratorWork, Name: name, Version: version}
}

func (w Work) String() string {
	if w.Version == "" {
		return fmt.Sprintf("%s %q", w.Kind, w.Name)
	}
	return fmt.Sprintf("version %q of %s %q", w.Version, w.Kind, w.Name)
}

// WorkFilter has, for each kind, the names in lower case with their versions. A name without versions
// stands for all of them.
type WorkFilter [WorkKinds]map[string][]string

// Matches reports whether the filter has some work. The case of names does not matter, as in .NET.
func (f *WorkFilter) Matches(w Work) bool {
	versions, ok := f[w.Kind][strings.ToLower(w.Name)]
	return ok && (len(versions) == 0 || slices.Contains(versions, w.Version))
}

// WorkerState is what an execution keeps between its episodes on workers.
type WorkerState struct {
	// Span covers all episodes in the traces of the SDK, from SpanBegan on. Empty: there is none.
	Span      string
	SpanBegan time.Time
	// ReadsTags is set if the tags of its activities set their options.
	ReadsTags bool `json:",omitempty" msgpack:",omitempty"`
	// RefusesTags is set if an unknown tag that begins with "reprise." fails its call. It needs [TagsLevel].
	RefusesTags bool `json:",omitempty" msgpack:",omitempty"`
}

// TagsLevel is the format level from which new executions on workers refuse unknown tags.
const TagsLevel = 8

func (s *WorkerState) fields(c *pack.Codec) {
	c.Array(pack.Count(2, s.ReadsTags, s.RefusesTags), 2, 3, 4)
	pack.Text(c, &s.Span)
	c.Time(&s.SpanBegan)
	c.Bool(&s.ReadsTags)
	c.Bool(&s.RefusesTags)
}
