package instances

import (
	"slices"
	"testing"

	"github.com/reprise-run/reprise/history"
)

func TestInputKeepsItsIDInAnEditedFile(t *testing.T) {
	ids := func(secret string, lines ...string) (all []history.InstanceID) {
		m := manyStarts{name: "pay", prefix: "p-", secret: []byte(secret), seen: map[[hashBytes]byte]uint32{}}
		for _, line := range lines {
			all = append(all, m.nextID([]byte(line)))
		}
		return all
	}
	first := ids("", `{"to":"ann","cents":42}`, `7`, `7`, `"2027-01-05T09:00:00Z"`)
	edited := ids("", `8`, `7`, `{ "cents": 42, "to": "ann" }`, `"2027-01-06T09:00:00Z"`, `7`)
	if !slices.Equal(first[:3], []history.InstanceID{edited[2], edited[1], edited[4]}) || first[1] == first[2] {
		t.Errorf("the IDs %q have become %q", first, edited)
	}
	for _, other := range []history.InstanceID{edited[0], edited[3], ids("key", `7`)[0]} {
		if slices.Contains(first, other) {
			t.Errorf("another input, or another key, has the ID %q", other)
		}
	}
	// An import must go on under the same IDs with a later release.
	if want := history.InstanceID("p-f5fc24a02e2102c13ea10da5"); first[1] != want {
		t.Errorf("got the ID %q, want %q", first[1], want)
	}
}
