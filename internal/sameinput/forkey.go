package sameinput

import (
	"encoding/json"
	"reflect"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/envelope"
)

// ForKey implements engine.KeyInputs. A user's codec may encode a value differently each time, so its value counts, as JSON.
// If there is no such form, the bytes do. The step then still has a key of its own, but may get another after a restore.
func (c Comparer) ForKey(p history.Payload) (plain, secret []byte) {
	keys, codec := envelope.Split(c.Codec)
	if codec != c.JSON && !c.Uncoded && len(p) > 0 {
		if text := c.valueAsJSON(p); text != nil {
			return text, keys.SecretForKeys()
		}
	}
	return c.Plain(p), keys.SecretForKeys()
}

// valueAsJSON returns nil if the codec or a marshaler of the user fails.
func (c Comparer) valueAsJSON(p history.Payload) (text []byte) {
	defer func() { _ = recover() }()
	v := reflect.New(c.In).Interface()
	if c.decode(p, v) != nil {
		return nil
	}
	text, _ = json.Marshal(v)
	return text
}
