package delta

import (
	"bytes"
	"encoding/base64"
	"math/rand/v2"
	"testing"

	"github.com/reprise-run/reprise/history"
)

// IDs that differ in one digit are the worst case: nearly all of each is in the base.
func TestEachBlobStaysReadable(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for round := range 300 {
		var base, payload []byte
		for i := range 50 {
			random := [14]byte{0: byte(i)}
			base = append(append(base, `{"role":"user","attachment":"`...), history.NewBlobID(1, random)...)
			if r.IntN(8) == 0 {
				random[r.IntN(14)] ^= 0x80
			}
			payload = append(append(payload, `{"role":"user","attachment":"`...), history.NewBlobID(1, random)...)
		}
		if round%2 == 1 {
			base, payload = base64.StdEncoding.AppendEncode(nil, base), base64.StdEncoding.AppendEncode(nil, payload)
		}
		diff, taken := Diff(base, payload, len(payload))
		if got, err := expand(base, len(payload), diff); !bytes.Equal(got, payload) || err != nil || taken == 0 {
			t.Fatalf("the difference takes %d of %d bytes, and expands to %q, %v", taken, len(payload), got, err)
		}
		readable := history.BlobList(base, diff)
		for _, id := range history.BlobsIn(payload) {
			if !bytes.Contains(readable, []byte(id)) {
				t.Fatalf("neither the base nor the difference has %s", id)
			}
		}
	}
}
