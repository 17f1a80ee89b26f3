//go:build !unix

package heavy

// lock does nothing, because this system has no flock. Use go test -p 1.
func lock(string) (release func(), err error) { return func() {}, nil }
