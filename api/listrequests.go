package api

import (
	"time"

	"github.com/reprise-run/reprise/history"
)

// InstancesRequest lists orchestrations of one partition, newest first.
type InstancesRequest struct {
	Partition uint32
	Hub       history.TaskHub
	Filter    history.Filter
	After     history.ListPosition // Next of the page before; zero: the first page
	Limit     int                  // instances in a page; a page may be shorter
	Below     history.InstanceID   `msgpack:",omitempty"` // only descendants of this instance; it needs [history.UnhandledLevel]
	Payloads  bool                 // read also their input, output and custom status
	// WithoutParts leaves out the parts of batches. It needs format level 8.
	WithoutParts bool `msgpack:",omitempty"`
}

// InstancesPage is a page of a list of orchestrations.
type InstancesPage struct {
	// Instances are large, and msgpack allocates a slice twice. Pointers make less garbage, and the slowest
	// pages are those that meet a garbage collection.
	Instances []*Instance
	Next      history.ListPosition // After of the next request; zero at the end
	// Incomplete is set while the partition still lists the orchestrations of an older release.
	Incomplete bool
}

// CountRequest counts orchestrations of one partition.
type CountRequest struct {
	Partition uint32
	Hub       history.TaskHub
	Filter    history.Filter
	By        history.GroupBy
	After     history.ListPosition // Next of the answer before; zero: begin
	// WithoutParts leaves out the parts of batches. It needs format level 8.
	WithoutParts bool `msgpack:",omitempty"`
}

// CountAnswer has the next part of a count. The caller adds them up.
type CountAnswer struct {
	Groups     map[string]int64
	Next       history.ListPosition
	Incomplete bool
}

// EndedRequest lists orchestrations of one partition by the time when they ended, the first one first.
type EndedRequest struct {
	Partition uint32
	Hub       history.TaskHub
	Status    []history.Status // any of these; none: all
	Completed history.Period
	After     EndedInstance // the last one of the page before; zero: the first page
	Limit     int
}

// EndedInstance is an orchestration that has ended.
type EndedInstance struct {
	ID        history.InstanceID
	Completed time.Time
}

// EndedPage is a page of a list of ended orchestrations.
type EndedPage struct {
	Instances  []EndedInstance
	Next       EndedInstance // After of the next request; zero at the end
	Incomplete bool
}

// SampleRequest asks for a bounded look at a task hub in one partition.
type SampleRequest struct {
	Partition uint32
	Hub       history.TaskHub
	Records   int // about how many records to read of each index
}

// CodeAnswer says which code the open orchestrations of a partition need.
type CodeAnswer struct {
	Uses       []history.CodeUse
	Incomplete bool // as in [InstancesPage]
}

// ReleasesRequest asks how the runs of each release fare: up to Open of the open runs, and a sample of those that
// have begun since a time.
type ReleasesRequest struct {
	Sample SampleRequest
	Open   int
	Since  time.Time
}
