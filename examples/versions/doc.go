// Command versions changes the code of an orchestrator while instances of it run.
//
//	go run ./examples/versions
//
// An order is charged, packed and shipped. Packing may take weeks, so a new release of the
// program must also finish the orders of the old one. This release makes two changes:
//
//   - New orders are charged after packing. That changes the order of the steps, so it is a
//     new version of the orchestrator. Old orders keep the old version.
//   - Customers of the old version get a letter before they are charged. That is one
//     additional step. A patch adds it, and only orders that have not passed this place get
//     it.
//
// main_test.go installs the second release on one node after the other, while an old order
// waits. docs/develop/versioning.md has the rules.
package main
