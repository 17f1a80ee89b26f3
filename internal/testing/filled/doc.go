// Package filled makes values in which every field is set, for tests of what JSON does with them.
package filled
