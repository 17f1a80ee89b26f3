package partition

import (
	"fmt"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"

	"github.com/reprise-run/reprise/internal/pack"
)

// TestGoldenDropped fixes the stored forms of the writer of a state, and of the count of dropped fields.
func TestGoldenDropped(t *testing.T) {
	s, a := newMapStore(), NewAddress(1, "shop", "@card@a")
	key, c := append(droppedPrefix(a.Partition, a.Hub, a.ID), 0), pack.NewRecord(64, 5)
	(&dropped{count: 2, first: at(1), last: at(1).Add(time.Hour), reason: "Points", example: "@card@b"}).fields(c)
	s.Set(key, c.W.Bytes())
	r := NewEntityRecord(a, "ff", nil, at(1))
	r.Writer = 1<<63 + 7
	if read, err := DecodeRecord(r.Encode()); err != nil || read.Writer != r.Writer {
		t.Errorf("read %+v, %v", read, err)
	}
	datadriven.RunTest(t, "testdata/dropped.golden.txt", func(*testing.T, *datadriven.TestData) string {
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
