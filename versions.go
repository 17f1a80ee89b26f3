package reprise

import (
	"cmp"
	"fmt"
	"math/big"
	"slices"
	"strings"

	"github.com/reprise-run/reprise/engine"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/reason"
)

// Version returns the declaration of one version of the orchestrator. An instance that is
// started with it has that version. A function that is bound to it runs the instances of
// that version, beside functions for other versions:
//
//	var Fulfil = reprise.NewOrchestrator[Order, Receipt]("order.fulfil").Version("2.0")
//
//	reprise.Bind(r, Fulfil, fulfil)
//	reprise.Bind(r, Fulfil.Version("1.0"), fulfilOld)
//
// client.WithVersion, [ChildVersion] and "reprise start --version" also choose the version of a start.
// [CompareVersions] says how versions compare. [Matching] says which function runs an
// instance whose version is not bound.
func (d Orchestrator[In, Out]) Version(version string) Orchestrator[In, Out] {
	d.plain.version = version
	return d
}

// VersionName returns the version, or "" if there is none.
func (d Orchestrator[In, Out]) VersionName() string { return d.plain.version }

// Version returns the version with which the instance was started, or its [DefaultVersion], or "". It stays when
// the orchestration continues as new, unless [NextVersion] changes it.
func (o *Orchestration) Version() string { return o.h.Started().Version }

// Matching says which instances run on a function that is bound to a version.
type Matching uint8

const (
	// Strict: instances of the same version. This is the default.
	Strict Matching = iota
	// CurrentOrOlder: instances of the same version, and of older versions that are not
	// bound; these run on the next higher version that is. An instance without a version is
	// older than all others.
	CurrentOrOlder
)

// WithMatching sets how the registry matches instances with versions. A function bound
// without a version runs every instance that no bound version matches. An instance that no
// function matches waits until one does.
func WithMatching(m Matching) RegistryOption { return func(r *Registry) { r.matching = m } }

// CompareVersions returns -1, 0 or 1 if a is older than b, the same, or newer. It compares
// the parts between the dots: numbers by value, everything else as text, and numbers
// before text. A missing part counts as 0, so "1" and "1.0" are the same.
func CompareVersions(a, b string) int {
	as, bs := strings.Split(a, "."), strings.Split(b, ".")
	for i := range max(len(as), len(bs)) {
		if c := comparePart(part(as, i), part(bs, i)); c != 0 {
			return c
		}
	}
	return 0
}

// checkVersion returns what is wrong with a version, or nil. It may be empty.
func checkVersion(version string) error {
	if err := history.ValidateName(version); err != nil {
		return fmt.Errorf("version: %w", err)
	}
	return nil
}

func part(parts []string, i int) string {
	if i < len(parts) && parts[i] != "" {
		return parts[i]
	}
	return "0"
}

func comparePart(a, b string) int {
	n, aNumber := number(a)
	m, bNumber := number(b)
	switch {
	case aNumber && bNumber:
		return n.Cmp(m)
	case aNumber:
		return -1
	case bNumber:
		return 1
	}
	return cmp.Compare(a, b)
}

func number(text string) (*big.Int, bool) {
	if strings.Trim(text, "0123456789") != "" {
		return nil, false
	}
	return new(big.Int).SetString(text, 10)
}

// bound is a function that is bound to one version.
type bound struct {
	version   string
	program   engine.Program
	isDefault bool // see [DefaultVersion]
}

// bindVersion binds a program to a version. Call it with mu held.
func (r *Registry) bindVersion(name, version string, program engine.Program) {
	all := append(r.versions[name], bound{version: version, program: program})
	slices.SortFunc(all, func(a, b bound) int { return CompareVersions(a.version, b.version) })
	r.versions[name] = all
}

// indexOfVersion returns where the version is among the bound ones, or -1. Call it with mu held.
func (r *Registry) indexOfVersion(name, version string) int {
	return slices.IndexFunc(r.versions[name], func(b bound) bool { return CompareVersions(b.version, version) == 0 })
}

// DefaultVersion names the version for starts of an orchestrator that have none. Call it after [Bind]:
//
//	reprise.Bind(r, Fulfil.Version("2.0"), fulfil)
//	reprise.DefaultVersion(r, Fulfil.Version("2.0"))
//
// In its first turn, such an instance continues as new with that version, which costs a commit. From then on it is
// like one that was started with it, whatever a later release names. Instances that have begun without a version
// stay without one, unless a rewind takes one back to its start before it has done anything.
//
// Without a default, such a start runs on the function that is bound without a version, or is parked if there is none.
func DefaultVersion[In, Out any](r *Registry, d Orchestrator[In, Out]) { d.plain.makeDefault(r) }

func (d orchestrator) makeDefault(r *Registry) {
	before := r.DefaultVersionOf(d.name)
	r.mu.Lock()
	defer r.mu.Unlock()
	switch i := r.indexOfVersion(d.name, d.version); {
	case before != "":
		r.errs = append(r.errs, fmt.Errorf("default version of orchestration %q: it is %q already", d.name, before))
	case i < 0 || d.version == "":
		r.errs = append(r.errs, fmt.Errorf("default version of orchestration %q: bind a function to version %q first", d.name, d.version))
	default:
		r.versions[d.name] = slices.Clone(r.versions[d.name]) // [Registry.With] shares it
		r.versions[d.name][i].isDefault = true
	}
}

// DefaultVersionOf returns the [DefaultVersion] of an orchestrator, or "".
func (r *Registry) DefaultVersionOf(name string) string {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, b := range r.versions[name] {
		if b.isDefault {
			return b.version
		}
	}
	return ""
}

// OrchestratorOf returns the program that runs instances of this name and version. If
// there is none, the error lists the versions that are bound.
func (r *Registry) OrchestratorOf(name, version string) (engine.Program, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if _, program := r.find(name, version); program != nil {
		return program, nil
	}
	all := r.versions[name]
	if len(all) == 0 {
		return nil, reason.UnknownName.With(name).Mark(fmt.Errorf("%q is not bound", name))
	}
	var known []string
	for _, b := range all {
		known = append(known, b.version)
	}
	err := fmt.Errorf("version %[2]q of %[1]q is not bound; bound versions are %[3]s", name, version, strings.Join(known, ", "))
	return nil, reason.UnknownVersion.With().Mark(err)
}

// find returns the function for a name and a version. The program is nil if there is none. Call it with mu held.
func (r *Registry) find(name, version string) (binding, engine.Program) {
	all := r.versions[name]
	if version != "" {
		for _, b := range all {
			if CompareVersions(b.version, version) == 0 {
				return binding{name: name, version: b.version}, b.program
			}
		}
	}
	if r.matching == CurrentOrOlder {
		for _, b := range all { // the oldest version that is not older
			if version == "" || CompareVersions(b.version, version) > 0 {
				return binding{name: name, version: b.version}, b.program
			}
		}
	}
	if p, ok := r.orchestrators[name]; ok || len(all) > 0 {
		return binding{name: name}, p
	}
	return binding{name: name, builtIn: true}, r.builtIn[name]
}

// Versions returns the bound versions of all orchestrators as "name@version", sorted by
// name.
func (r *Registry) Versions() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	var all []string
	for name, versions := range r.versions {
		for _, b := range versions {
			all = append(all, name+"@"+b.version)
		}
	}
	slices.Sort(all)
	return all
}

// NamedStep is an [Activity] or an [Orchestrator].
type NamedStep interface {
	Name() string
	step() engine.Step
}

func (a Activity[In, Out]) step() engine.Step     { return engine.Step{Name: a.Name()} }
func (d Orchestrator[In, Out]) step() engine.Step { return engine.Step{Name: d.Name(), Child: true} }

// Recorded reports whether the execution has passed this line before, and began the given step next. Use it
// to repair a change that was deployed without a patch: some histories then have a step here that others lack.
//
//	if o.Recorded(Notify) || o.Patched("notify-first") {
//		_, err = Notify.Call(o, order)
//	}
//
// An execution that comes here for the first time gets false, and gets the same on replay. In the history of an
// earlier release, Recorded sees only the name of the next step, not which line or coroutine began it.
func (o *Orchestration) Recorded(step NamedStep) bool { return o.h.Recorded(step.step()) }
