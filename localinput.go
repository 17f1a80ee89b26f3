package reprise

import (
	"crypto/sha256"
	"encoding/hex"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/envelope"
)

// The history records the input of a local activity up to these sizes. Other codecs than JSON get more, because they
// may encode a value differently each time, so that its digest does not find it. With encryption, a digest would let
// a reader confirm a guess.
const (
	maxLocalJSON  = 2 << 10
	maxLocalInput = 64 << 10
)

// Digest implements engine.LocalInput.
func (c inputsOf[In]) Digest(p history.Payload) string {
	keys, plain := envelope.Split(c.codec)
	if len(p) <= maxLocalJSON || (plain != JSON || keys != nil) && len(p) <= maxLocalInput {
		return ""
	}
	if keys != nil && p.Encrypted() {
		opened, err := keys.Open(p)
		if err != nil {
			return "" // a raw input that somebody else has encrypted
		}
		p = opened
	}
	sum := sha256.Sum256(p)
	return hex.EncodeToString(sum[:16])
}
