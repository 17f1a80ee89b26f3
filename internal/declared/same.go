package declared

import (
	"bytes"
	"reflect"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/envelope"
	"github.com/reprise-run/reprise/schedule"
)

// withStoredInput returns a declared schedule with the stored input, if that is its own in other bytes. A codec may
// encode the input differently at each start of the program.
func withStoredInput(codec reprise.Codec, declared, stored schedule.Spec) schedule.Spec {
	if codec != reprise.JSON && len(stored.Target.Input) > 0 && sameValue(codec, declared.Target.Input, stored.Target.Input) {
		declared.Target.Input = stored.Target.Input
	}
	return declared
}

// sameValue reports whether two payloads are known to have the same value. A codec that needs their type may
// fail or panic here. Then it is not known.
func sameValue(codec reprise.Codec, a, b history.Payload) (same bool) {
	defer func() {
		if recover() != nil {
			same = false
		}
	}()
	if keys, plain := envelope.Split(codec); keys != nil {
		if envelope.KeyID(a) != envelope.KeyID(b) { // its runs must not get a plain input, or need an old key
			return false
		}
		if plain == reprise.JSON {
			x, errX := keys.Open(a)
			y, errY := keys.Open(b)
			return errX == nil && errY == nil && bytes.Equal(x, y)
		}
	}
	var x, y any
	return len(a) > 0 && len(b) > 0 && codec.Decode(a, &x) == nil && codec.Decode(b, &y) == nil && reflect.DeepEqual(x, y)
}
