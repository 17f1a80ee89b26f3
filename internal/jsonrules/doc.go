// Package jsonrules knows which methods and tags encoding/json obeys, for the code that predicts what it does with a
// type. These rules can change with a release of Go, so the tests compare them with encoding/json itself.
package jsonrules
