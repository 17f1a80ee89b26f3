// Package lint checks the rules of this codebase that a machine can check, in a test:
//   - which package may import which (layers.go, imports.go)
//   - what the packages engine and partition must not use (pure.go)
//   - that every package has a doc.go, files are short, and no work is left open (files.go)
//   - that no type has more than 100 methods (methods.go)
//   - that little generic code is compiled again (shells_test.go, pebble_test.go)
//
// [Load] parses a tree of Go files, and [Tree.Check] returns the violations. The tree is an
// [io/fs.FS], so that tests can check trees in memory.
package lint
