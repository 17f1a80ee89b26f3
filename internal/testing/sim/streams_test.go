//go:build long

package sim

import (
	"strings"
	"testing"
)

// All readers may agree on wrong items. Then only the comparison with the transcript notices it.
func TestStreamsAreComparedWithWhatHappened(t *testing.T) {
	// Attempt 1 has written two words, kept one of them, and failed. Attempt 2 has returned success.
	success := reply{Part: 1, Attempt: 2, Plain: 1, Kept: []int{1, 2}}
	script := newTranscript()
	script.parts["c"] = map[int]*spoken{1: {published: 1, replies: []reply{success}, beats: [][]int{{1}}, given: []int{1}}}
	before, after := word{}, word{N: 1, Attempt: 2}
	plain, kept := []word{before, {1, 2, 0}, after}, []word{{1, 1, 0}, {1, 2, 1}}
	recorded := chat{Published: 2, Replies: map[int]reply{1: success}}
	for _, c := range []struct {
		name        string
		did         chat
		plain, kept []word
		problem     string
	}{
		{"success", recorded, plain, kept, ""},
		{"failure", chat{Published: 1}, plain[:1], kept[:1], ""},
		{"a lost publication", recorded, plain[:2], kept, "2 words were published"},
		{"a lost word", recorded, []word{before, after}, kept, "has succeeded with"},
		{"a word of the failed attempt", recorded, []word{before, {1, 1, 0}, after}, kept, "has succeeded with"},
		{"a word behind the heartbeat", recorded, plain, []word{{1, 1, 0}, {1, 1, 1}}, "has succeeded with"},
		{"a word after the reply", recorded, []word{before, after, {1, 2, 0}}, kept, "is not between"},
		{"a lost checkpoint", chat{Published: 1}, plain[:1], nil, "saved progress"},
		{"a success that was not recorded", chat{Published: 2}, plain, kept, "no recorded success"},
		{"a success in a deleted history", chat{Published: 2, Round: 1}, plain, kept, ""},
		{"half a success in a deleted history", chat{Published: 2, Round: 1}, plain, kept[:1], "no recorded success"},
	} {
		_, err := script.compare("c", c.did, c.plain, c.kept, true)
		if (err == nil) != (c.problem == "") || err != nil && !strings.Contains(err.Error(), c.problem) {
			t.Errorf("%s: got %v, want %q", c.name, err, c.problem)
		}
	}
}
