//go:build long

package outcomes

import (
	"fmt"
	"strings"
)

// Pairs counts the programs in which two features have met. Only steps that were reached count, fates that struck,
// and repairs that the cluster accepted.
type Pairs map[[2]Feature]int

// Add counts the programs of a run.
func (p Pairs) Add(r Result) {
	for _, met := range r.Met {
		for _, a := range met {
			for _, b := range met {
				p[[2]Feature{a, b}]++
			}
		}
	}
}

// String says how many pairs have met, and names the others.
func (p Pairs) String() string {
	var missing strings.Builder
	all, met := allFeatures(), 0
	for i, a := range all {
		var strangers []Feature
		for _, b := range all[i+1:] {
			if p[[2]Feature{a, b}] > 0 {
				met++
			} else if p[[2]Feature{b, b}] > 0 {
				strangers = append(strangers, b)
			}
		}
		if p[[2]Feature{a, a}] == 0 {
			fmt.Fprintf(&missing, "\n%s was never used", a)
		} else if strangers != nil {
			fmt.Fprintf(&missing, "\n%s has not met %v", a, strangers)
		}
	}
	return fmt.Sprintf("%d of %d pairs of features have met%s", met, len(all)*(len(all)-1)/2, &missing)
}

func allFeatures() (all []Feature) {
	for _, row := range catalog {
		all = append(all, row.all...)
	}
	return all
}
