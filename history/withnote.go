package history

// WithNote returns the event with another note in the place of its own.
func (e Event) WithNote(n Note) Event {
	_, rest, _ := e.cutNote() // nothing is left of a note that is cut off
	e.Extra = append(n.Extra(), rest...)
	return e
}
