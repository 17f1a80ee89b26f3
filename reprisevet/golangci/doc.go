// Package golangci makes reprisevet a module plugin of golangci-lint. docs/develop/analyzer.md shows the
// configuration.
package golangci
