package history

import "slices"

// Declarers are the releases that have declared a schedule or a queue. Several may run at once, so another release
// takes over only if it is newer, or if the one that counts is gone.
type Declarers struct {
	// Counts is the release whose declaration holds.
	Counts string
	// Heard has the releases in the order of their first declarations.
	Heard []string
}

const (
	// DeclarersLevel is the format level from which a queue knows its [Declarers].
	DeclarersLevel = 8
	// The oldest release that is gone is forgotten beyond FewDeclarers, and any beyond MaxDeclarers.
	FewDeclarers, MaxDeclarers = 8, 32
)

// IsNewest reports whether no release has come after this one.
func (d Declarers) IsNewest(release string) bool {
	rank := slices.Index(d.Heard, release)
	return rank < 0 || rank == len(d.Heard)-1
}

// YieldsTo reports whether a declaration of a release counts.
func (d Declarers) YieldsTo(release string, gone []string) bool {
	return d.IsNewest(release) || slices.Index(d.Heard, release) >= slices.Index(d.Heard, d.Counts) || slices.Contains(gone, d.Counts)
}

// After returns what holds when a declaration of a release has counted.
func (d Declarers) After(release string, gone []string) Declarers {
	heard := slices.Clone(d.Heard)
	if !slices.Contains(heard, release) {
		if i := slices.IndexFunc(heard, func(r string) bool { return slices.Contains(gone, r) }); i >= 0 && len(heard) >= FewDeclarers {
			heard = slices.Delete(heard, i, i+1)
		}
		heard = append(heard, release)
	}
	return Declarers{release, heard[max(0, len(heard)-MaxDeclarers):]}
}
