// Package compat checks that each stored or sent form of a release is still in its golden file.
// docs/reference/compatibility.md says what that guards.
package compat
