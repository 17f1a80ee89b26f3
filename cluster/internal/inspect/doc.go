// Package inspect lets the tests of whole nodes look inside a node, although cluster does not export its
// parts. A test starts the node with a context from [Into].
package inspect
