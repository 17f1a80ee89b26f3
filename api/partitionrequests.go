package api

import (
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/freeze"
)

// HubCountsRequest asks for the counts of a task hub in a partition, or of all if Hub is empty.
type HubCountsRequest struct {
	Partition uint32
	Hub       history.TaskHub
}

// HubCount says how many orchestrations a task hub has, and how much it stores.
type HubCount struct {
	Open  int64 // have not ended
	Ended int64
	// Bytes is the size of all histories, states of entities, failed signals, dropped events, and marks of used IDs.
	Bytes int64
}

// EmptyRequest ends or deletes some instances of a task hub in one partition.
type EmptyRequest struct {
	Partition uint32
	Hub       history.TaskHub
}

// FreezeRequest tells a leader how far the freeze of the cluster is.
type FreezeRequest struct {
	Partition uint32
	State     freeze.State
}

// FreezeAnswer says how far the freeze of a partition is.
type FreezeAnswer struct {
	// State is committed. It is that of the request, or a newer one.
	State freeze.State
	// WaitsFor names some of the work that must end in this stage. If it is empty, all has ended and is committed.
	WaitsFor []string
}
