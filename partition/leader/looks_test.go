package leader

import (
	"errors"
	"testing"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition"
)

func TestHeldEventsAreBounded(t *testing.T) {
	for _, size := range []int{0, 1 << 20, history.MaxPayloadBytes} {
		he := heldEvents{base: &base{}}
		in := &loadedInstance{record: &partition.Record{Looks: partition.Looks{Earlier: []string{history.LooksFor("a")}}}, timingOut: []string{"b"}}
		q := &request{done: make(chan outcome, 1)}
		for len(q.done) == 0 {
			if !he.hold(q, in, "a", size) || (len(he.all)-1)*(size+heldEventBytes) >= maxHeldEventBytes { // the last one may exceed it
				t.Fatalf("it holds %d events of %d bytes, and has refused none", len(he.all), size)
			}
		}
		if err := (<-q.done).err; !errors.Is(err, api.ErrOverloaded) || len(he.all) == 0 {
			t.Errorf("after %d events: %v", len(he.all), err)
		}
		if he.hold(q, in, "b", size) {
			t.Error("an event that may be accepted is held beyond the bound")
		}
	}
}
