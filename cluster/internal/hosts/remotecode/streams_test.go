package remotecode

import (
	"testing"

	"github.com/vmihailenco/msgpack/v5"

	"github.com/reprise-run/reprise/history"
)

// An episode that publishes has another header. The check of its shape must still see all of it.
func TestShapeOfAnEpisodeThatPublishes(t *testing.T) {
	whole := history.EncodeEpisode(history.Episode{Published: []history.Published{{Stream: "s", Value: history.Payload("item")}}})
	for cut := range 2 {
		answer, err := msgpack.Marshal(struct{ Episode []byte }{whole[:len(whole)-cut]})
		if err != nil {
			t.Fatal(err)
		}
		if err := checkRecords(answer); (err != nil) != (cut > 0) {
			t.Errorf("with %d bytes cut off: %v", cut, err)
		}
	}
}
