// Package scheduled asks a schedule before something else touches its runs: retention, a rewind, a restart or a fork.
// It also keeps their future IDs from readers.
package scheduled
