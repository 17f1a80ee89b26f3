// Command badrelease checks two releases against an order that waits.
//
//	go run ./examples/badrelease
//
// Release 2 adds a step without a patch, and preflight finds that. Release 3 is its repair.
//
// main_test.go deploys release 2 all the same. Then it follows the recipe "We shipped a bad
// release" of docs/develop/versioning.md.
package main
