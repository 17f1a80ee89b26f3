package envelope

import (
	"bytes"
	"testing"

	"github.com/reprise-run/reprise/history"
)

func TestAnEnvelopeShowsItsBlobsAndNothingElse(t *testing.T) {
	keys := must(Parse("encrypt " + NewKey()))
	id := history.NewBlobID(1, [14]byte{2})
	plain := history.Payload(`{"secret":"` + id.Name(12345) + `","again":"` + id.Name(12345) + `"}`)
	sealed := keys.Seal(plain)
	if bytes.Count(sealed, []byte(id)) != 1 || bytes.Contains(sealed, []byte("secret")) || !MayAdd(len(sealed)-len(plain)) || KeyID(sealed) != keys.Encrypting() {
		t.Errorf("the envelope is %q", sealed)
	}
	if got, err := keys.Open(sealed); !bytes.Equal(got, plain) || err != nil {
		t.Errorf("opened %q, %v", got, err)
	}
	for i := versionAt; i < len(sealed); i++ {
		changed := bytes.Clone(sealed)
		changed[i] ^= 1
		for _, bad := range []history.Payload{changed, sealed[:i]} {
			if _, err := keys.Open(bad); err == nil {
				t.Errorf("it opens although it is changed or cut at byte %d", i)
			}
		}
	}
	failure := SealFailure(&Codec{Keys: keys}, &history.Failure{Data: sealed})
	if !bytes.Contains(failure.Data, []byte(id)) {
		t.Errorf("the fields of an error hide the blob: %q", failure.Data)
	}
}
