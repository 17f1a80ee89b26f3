package history

import (
	"cmp"
	"slices"
	"time"

	"github.com/reprise-run/reprise/internal/pack"
)

// Strays are the functions that may outlive a sub-orchestration, because it or a descendant has gone on without
// them. Its parent gets them in the [Note] of the outcome, and can wait for them.
type Strays struct {
	// asOf is the time from which their ages count. Only the ages mean something in another partition.
	asOf time.Time
	All  []Stray // the youngest first
}

// Stray stands for the activities of an instance.
type Stray struct {
	// Instance is empty for functions that the cluster cannot find, such as those of local activities.
	Instance InstanceID
	// Age is how long ago the last of them was given up.
	Age time.Duration
}

// maxNamedStrays bounds the strays with an instance. Older ones lose it.
const maxNamedStrays = 8

// With returns the strays as of now, with further ones. s may be nil, and the result is nil if there are none.
func (s *Strays) With(now time.Time, more ...Stray) *Strays {
	all := slices.Clone(more)
	if s != nil {
		for _, old := range s.All {
			all = append(all, Stray{old.Instance, old.Age + now.Sub(s.asOf)})
		}
	}
	if len(all) == 0 {
		return nil
	}
	slices.SortStableFunc(all, func(a, b Stray) int { return cmp.Compare(a.Age, b.Age) })
	next := &Strays{asOf: now}
	for _, one := range all {
		if len(next.All) == maxNamedStrays && !next.has(one.Instance) {
			one.Instance = ""
		}
		if !next.has(one.Instance) {
			next.All = append(next.All, one)
		}
		if one.Instance == "" { // it takes its whole grace, which outlasts those of the older ones
			break
		}
	}
	return next
}

func (s *Strays) has(id InstanceID) bool {
	return slices.ContainsFunc(s.All, func(one Stray) bool { return one.Instance == id })
}

func (s *Strays) fields(c *pack.Codec) {
	c.Array(2)
	c.Time(&s.asOf)
	list(c, &s.All)
}

func (s *Stray) fields(c *pack.Codec) {
	c.Array(2)
	pack.Text(c, &s.Instance)
	pack.Number(c, &s.Age)
}
