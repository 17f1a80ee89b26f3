// Package meters has a node's metrics for Prometheus, and the queue of its spans. docs/reference/metrics.md explains
// the metrics.
package meters
