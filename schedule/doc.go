// Package schedule says when orchestrations start and entities get signals, and decides what to do with
// each time. It does not know the cluster; package cluster/internal/schedules runs it as an entity.
package schedule
