//go:build long

// Package valuewatch shows tests what nodes do with their files of large values, and lets them crash a node between the
// write of a value and its entry.
package valuewatch
