//go:build (amd64 || arm64) && gc && !purego

package goroutine

// Current returns the ID of the calling goroutine.
func Current() ID
