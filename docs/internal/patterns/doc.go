// Package patterns tests the code that the manual quotes. Each pattern runs with all faults of reprisetest.Explore,
// against a ledger. All tests are in this one package, because linking a node takes long. The folders below it hold
// whole programs, whose names would clash.
//
//	go test -tags=long ./docs/internal/patterns
//
// Change a pattern here first, and then on its page. TestQuotes in package docs compares the two.
package patterns
