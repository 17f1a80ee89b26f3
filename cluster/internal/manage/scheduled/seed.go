package scheduled

import (
	"bytes"
	"encoding/json"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/schedule"
)

// HideSeed returns the state of any entity as readers may see it. The seed of a schedule would tell them its future IDs.
func HideSeed(entity history.InstanceID, state history.Payload) history.Payload {
	if _, ok := schedule.NameOf(entity); !ok {
		return state
	}
	var s struct{ Seed string }
	if json.Unmarshal(state, &s) != nil || s.Seed == "" { // its reader reports a damaged state
		return state
	}
	return bytes.ReplaceAll(state, []byte(s.Seed), nil)
}
