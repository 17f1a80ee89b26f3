package engine

import "runtime"

// PanicSites returns the source lines ("file.go:12") of the user code that has caused a panic, innermost first. Call it
// in the deferred function that recovers.
func PanicSites(most int) (sites []string) {
	panicking := false
	frames(func(f runtime.Frame) bool {
		if panicking && isMark(f) {
			return false
		}
		if panicking && isUsers(f) {
			sites = append(sites, siteOf(f))
		}
		panicking = panicking || f.Function == "runtime.gopanic"
		return len(sites) < most
	})
	return sites
}
