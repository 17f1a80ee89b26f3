// Package steady finds the parts of a payload that differ when a request is repeated: times of the clock, and new IDs. The
// steady form of a payload lacks them, so it tells a repetition from another request.
package steady
