// Command reprisevet finds code in orchestrators that may decide differently on replay.
// Run it alone, or through go vet:
//
//	reprisevet ./...
//	go vet -vettool="$(which reprisevet)" ./...
//
// docs/develop/analyzer.md explains the findings.
package main
