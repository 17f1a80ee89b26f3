package history

import (
	"encoding/hex"
	"testing"
)

func TestBuildAndSumFollowTheNote(t *testing.T) {
	if got := hex.EncodeToString(Build(7).Extra()); got != "adbb1807000000" {
		t.Errorf("the stored form is %s", got)
	}
	for _, note := range [][]byte{nil, Note{Recalled: true}.Extra()} {
		e := Event{Omitted: 5000, Extra: append(note, Build(7).Extra()...)}
		if _, ok := e.OmittedSum(); ok || len(e.ExtraBehindNote()) > 0 {
			t.Errorf("%x has more than a note and a build", e.Extra)
		}
		e = e.WithOmittedSum(9)
		n, err := e.Note()
		if sum, _ := e.OmittedSum(); sum != 9 || e.Build() != 7 || err != nil || n.Recalled != (note != nil) {
			t.Errorf("%x has the sum %d, the build %d and the note %+v, %v", e.Extra, sum, e.Build(), n, err)
		}
	}
}
