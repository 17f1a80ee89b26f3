// Package golangci makes reprisevet a module plugin of golangci-lint. docs/analyzer.md shows the
// configuration.
package golangci
