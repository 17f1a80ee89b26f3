package contract

import "sync"

// AskedRelease is the name of the release that has got an episode last. The leader needs it if no answer comes.
// It is safe for concurrent use.
type AskedRelease struct {
	mu    sync.Mutex // guards the fields below
	name  string
	asked bool
}

// Set notes a release. Its name may be empty.
func (a *AskedRelease) Set(name string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.name, a.asked = name, true
}

// Get returns what was set last.
func (a *AskedRelease) Get() (name string, asked bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.name, a.asked
}
