package eventjson

import "github.com/reprise-run/reprise/history"

// FieldsOf is [Fields] with what the note of the event says.
func FieldsOf(e history.Event) map[string]any {
	fields := Fields(e.Body)
	note, err := e.Note()
	if fields == nil && note.Guard != nil {
		return map[string]any{"guard": note.Guard}
	} else if fields == nil {
		return nil
	}
	if err != nil {
		fields["noteError"] = err.Error()
	}
	if note.Undo != nil {
		fields["undoes"] = note.Undo.Step
	}
	if note.Timer != "" {
		fields["name"] = note.Timer
	}
	if note.Undone != "" {
		fields["undone"] = note.Undone
	}
	if note.Guard != nil {
		fields["guard"] = note.Guard
	}
	var removed []map[string]any
	for _, s := range note.Removed {
		for i, e := range s.Events() {
			own := Fields(e.Body)
			if i == 0 && s.Undoes != "" && own != nil {
				own["undoes"] = s.Undoes
			}
			removed = append(removed, map[string]any{"id": e.ID, "time": e.Time, "type": e.Body.Kind().String(), "fields": own})
		}
	}
	if removed != nil {
		fields["removed"] = removed
	}
	if note.MoreRemoved > 0 {
		fields["moreRemoved"] = note.MoreRemoved
	}
	return fields
}
