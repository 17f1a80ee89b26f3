// Package parse reads the values that people type: times, durations, sizes, numbers, truth values and
// lists. The command, the console and the network APIs all use it, so a value means the same everywhere.
//
// Space around a value does not count. A value with two plausible meanings is refused. An error begins with
// the quoted value and says what to write instead; the caller adds the place.
//
// The package has no clock and does not know the zone of the machine. docs/reference/formats.md lists the forms.
package parse
