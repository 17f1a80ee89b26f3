// Package batchops shows and repairs batches: their progress, their failed items, and the retry of these.
//
// It needs neither code nor a payload key. It reads the statuses and histories of a batch and its parts, and changes them
// only by requests that an operator could send, too. Package internal/batches describes these runs.
package batchops
