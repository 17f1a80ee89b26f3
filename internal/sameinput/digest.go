package sameinput

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"hash/maphash"

	"github.com/reprise-run/reprise/engine"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/envelope"
)

// The history records the input of a local activity up to these sizes. Other codecs than JSON get more, because they
// may encode a value differently each time, so that its digest does not find it.
const (
	maxLocalJSON  = 2 << 10
	maxLocalInput = 64 << 10
)

// Digest implements engine.LocalInput.
func (c Comparer) Digest(p history.Payload, anySize bool) (history.Payload, engine.Inputs) {
	keys, plain := envelope.Split(c.Codec)
	if !anySize && (len(p) <= maxLocalJSON || (plain != c.JSON || keys != nil) && len(p) <= maxLocalInput) {
		return nil, nil
	}
	if keys != nil && p.Encrypted() {
		opened, err := keys.Open(p)
		if err != nil {
			return nil, nil // a raw input that somebody else has encrypted
		}
		p = opened
	}
	sum := sha256.Sum256(p)
	digest := hex.AppendEncode(nil, sum[:16])
	if keys != nil {
		digest = keys.Seal(digest) // otherwise a reader could confirm a guess
	}
	return digest, digests{keys}
}

// digests implements engine.Inputs for digests, whichever keys have encrypted them.
type digests struct{ keys *envelope.Keys }

func (digests) Type() any { return digests{} }

func (d digests) Hash(p history.Payload) (uint64, bool, error) {
	plain, err := d.keys.Open(p)
	return maphash.Bytes(hashSeed, plain), err == nil, err
}

func (d digests) Equal(a, b history.Payload) (bool, error) {
	a, errA := d.keys.Open(a)
	b, errB := d.keys.Open(b)
	return bytes.Equal(a, b), cmp.Or(errA, errB)
}
