package api

import "github.com/reprise-run/reprise/history"

// The operations that find orchestrations. Their answers have everything that was acknowledged before the call.
var (
	ListInstances = declare[ListParams, InstanceList](Operation{
		Name: "ListInstances", Need: Reader, Slow: true,
		Summary: "Returns a page of the orchestrations that fit a filter, newest first.",
	})
	CountInstances = declare[CountParams, InstanceCounts](Operation{
		Name: "CountInstances", Need: Reader, Slow: true,
		Summary: "Counts the orchestrations that fit a filter, in all or in groups.",
	})
)

// ListParams is the request of [ListInstances].
type ListParams struct {
	Filter history.Filter `json:"filter,omitzero"`
	// Limit bounds the length of the page. It is 100 by default, and at most 1000.
	Limit int `json:"limit,omitempty"`
	// Cursor is that of the page before. The filter must be the same; only its times may differ.
	Cursor string `json:"cursor,omitempty"`
	// Payloads adds inputs, outputs and custom statuses.
	Payloads bool `json:"payloads,omitempty"`
}

// InstanceList is a page of orchestrations.
type InstanceList struct {
	Instances []RunStatus `json:"instances,omitempty"`
	// Cursor asks for the next page. It is empty on the last page. Other pages can be short or empty, too.
	Cursor string `json:"cursor,omitempty"`
	// Incomplete is set after an upgrade, until all orchestrations of the older release are in the lists.
	Incomplete bool `json:"incomplete,omitempty"`
}

// CountParams is the request of [CountInstances].
type CountParams struct {
	Filter history.Filter `json:"filter,omitzero"`
	// By is status, name, cause, failure or tag:KEY. Empty: all are in one group. The groups of a tag are named
	// "KEY=VALUE" and "without the tag".
	By history.GroupBy `json:"by,omitempty"`
}

// InstanceCounts are numbers of orchestrations.
type InstanceCounts struct {
	// Groups has the number of each group. Without groups, the empty name has the number of all.
	Groups map[string]int64 `json:"groups"`
	// Incomplete is set after an upgrade, while there may be more.
	Incomplete bool `json:"incomplete,omitempty"`
}
