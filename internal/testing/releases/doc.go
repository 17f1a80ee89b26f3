// Package releases gives tests and checks the releases that docs/reference/releases.md lists, and their source code.
// It also builds the programs of the working tree.
package releases
