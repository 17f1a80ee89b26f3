// Package releases gives tests and checks the releases that docs/releases.md lists, and their source code.
package releases
