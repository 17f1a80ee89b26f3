// Package snapshot keeps a value as it is now, so that a codec encodes it later as it would have now.
//
// It copies what is behind pointers, slices, maps and interfaces. Strings never change, so it shares them. It does not
// follow what is no data: channels, functions, and unexported pointers to something with a lock.
package snapshot
