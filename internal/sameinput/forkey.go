package sameinput

import (
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/envelope"
)

// ForKey implements engine.KeyInputs. A user's codec may encode a value differently each time, so its value counts, as JSON.
// If there is no such form, the bytes do. The step then still has a key of its own, but may get another after a restore.
func (c Comparer) ForKey(p history.Payload) (plain, secret []byte) {
	keys, codec := envelope.Split(c.Codec)
	if codec != c.JSON && !c.Uncoded && len(p) > 0 {
		if text, err := c.AsJSON(p); err == nil {
			return text, keys.SecretForKeys()
		}
	}
	return c.Plain(p), keys.SecretForKeys()
}
