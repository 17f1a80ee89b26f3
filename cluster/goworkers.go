package cluster

import "github.com/reprise-run/reprise/cluster/internal/workers"

// WorkerCaller says where the call of a worker comes from.
type WorkerCaller = workers.Caller
