// Package declared tells a cluster the queues and schedules that a registry declares, for a node or a Go worker.
package declared
