// Package memrows keeps rows in a map, for tests of package partition and its parts.
package memrows
