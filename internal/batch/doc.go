// Package batch runs functions on reused goroutines: [Runner] for short ones, [Pool] for those that wait.
package batch
