// Package dose lets a test choose between a quick run and a full one.
//
// "go test ./..." runs a small dose of each kind of test, with fixed seeds. "make test-long" sets
// REPRISE_TEST_LONG=1, and runs the full dose of each test that asks this package.
package dose
