package codecs

// NewFields has the fields of the events and updates that other releases declare unlike the running one. Each map
// has paths by message; see package fields. It does not change.
type NewFields struct {
	// OfAny are those of all known releases that bind the orchestrator, unless their runs were moved.
	OfAny map[string][]string `msgpack:",omitempty"`
	// OfLast are those of the release that has run the last episode.
	OfLast map[string][]string `msgpack:",omitempty"`
}

// Of returns the fields of a message that code must not drop. A replay may drop what the run has already gone on
// without. n may be nil.
func (n *NewFields) Of(message string, replays bool) []string {
	switch {
	case n == nil:
		return nil
	case replays:
		return n.OfLast[message]
	}
	return n.OfAny[message]
}
