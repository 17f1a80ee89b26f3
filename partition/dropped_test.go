package partition

import (
	"fmt"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"

	"github.com/reprise-run/reprise/history"
)

// TestGoldenDropped fixes the stored forms of the writer of a state, and of the count of dropped fields.
func TestGoldenDropped(t *testing.T) {
	s, a := newMapStore(), NewAddress(1, "shop", "@card@a")
	for i, id := range []history.InstanceID{a.ID, "@card@b"} {
		if err := NoteDropped(s, NewAddress(1, a.Hub, id), "Points", at(1).Add(time.Duration(i)*time.Hour)); err != nil {
			t.Fatal(err)
		}
	}
	r := NewEntityRecord(a, "ff", nil, at(1))
	r.Writer = 1<<63 + 7
	if read, err := DecodeRecord(r.Encode()); err != nil || read.Writer != r.Writer {
		t.Errorf("read %+v, %v", read, err)
	}
	datadriven.RunTest(t, "testdata/dropped.golden.txt", func(*testing.T, *datadriven.TestData) string {
		key := droppedKey(a)
		return fmt.Sprintf("%x\n%x\n%s\n%x\n", key, s.rows[string(key)], Describe(key, s.rows[string(key)]), r.Encode())
	})
	for after, want := range map[time.Duration]int{droppedShown: 1, droppedShown + time.Hour: 0} {
		found, err := Sample{Partition: 1, Hub: a.Hub, Records: 10}.Findings(s, Surroundings{Now: at(1).Add(after)})
		if err != nil || len(found.Troubles) != want {
			t.Errorf("after %v: %+v, %v", after, found.Troubles, err)
		}
	}
	if n, err := DeleteDropped(s, 1, a.Hub); n != 1 || err != nil || len(s.rows) > 0 {
		t.Errorf("deleted %d rows, %v; %d are left", n, err, len(s.rows))
	}
}
