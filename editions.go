package reprise

import "fmt"

// Edition says by which rules the orchestrators of a registry run. Give a new program the newest one:
//
//	registry := reprise.NewRegistry(reprise.Edition(2))
//
// Edition 0 is the default, and edition 1 is [Recommended]. A run keeps the edition with which it began.
func Edition(n int) RegistryOption {
	return func(r *Registry) {
		if n < 0 || n > 2 {
			r.errs = append(r.errs, fmt.Errorf("edition %d: this release has the editions 0 to 2", n))
		}
		if r.edition = n; n > 0 {
			Recommended()(r)
		}
	}
}
