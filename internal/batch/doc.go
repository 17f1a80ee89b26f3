// Package batch runs many short functions on few goroutines.
package batch
