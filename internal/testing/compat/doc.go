// Package compat has the tests that compare the Go API, and the stored and sent forms, with those of the
// releases from 0.3 on. docs/reference/compatibility.md says what they guard; "make compat" runs them.
package compat
