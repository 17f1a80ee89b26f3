// Package instances has the commands that start, show, steer and repair orchestrations and entities, and the
// overviews of a task hub: now, code and workers.
package instances
