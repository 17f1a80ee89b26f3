package api

import (
	"time"

	"github.com/reprise-run/reprise/history"
)

// The operations on what no code has dealt with: steps to check, unread and dropped events, and failed signals.
var (
	ListUnhandled = declare[UnhandledParams, UnhandledList](Operation{
		Name: "ListUnhandled", Need: Reader,
		Summary: "Returns a page of the steps to check, unread events, dropped events and failed signals.",
	})
	Dismiss = declare[DismissParams, None](Operation{
		Name: "Dismiss", Need: Operator, Effect: Deletes,
		Summary: "Deletes the unhandled items of one ID and kind, because a person has dealt with them.",
	})
)

// UnhandledParams is the request of [ListUnhandled].
type UnhandledParams struct {
	Filter history.UnhandledFilter `json:"filter,omitzero"`
	// Cursor is that of the page before.
	Cursor string `json:"cursor,omitempty"`
}

// UnhandledList is a page of unhandled items. Those of one ID and kind come together.
type UnhandledList struct {
	Items []history.Unhandled `json:"items,omitempty"`
	// Cursor asks for the next page. It is empty on the last page. Other pages can have no items, too.
	Cursor string `json:"cursor,omitempty"`
}

// DismissParams is the request of [Dismiss]. [ListUnhandled] with the same values shows what it would delete.
type DismissParams struct {
	// ID is that of an orchestration, or @name@key for the signals of an entity.
	ID history.InstanceID `json:"instanceId" or:"entityId"`
	// Kind is check, unread, event or signal.
	Kind history.UnhandledKind `json:"kind"`
	// Until is the time of the newest item that you have seen. Later ones stay.
	Until time.Time `json:"until"`
}
