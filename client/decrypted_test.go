package client

import (
	"testing"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/envelope"
)

type declined struct{ Card string }

func (*declined) Error() string     { return "declined" }
func (*declined) ErrorCode() string { return "card.declined" }

func TestDecryptedFieldsOfErrors(t *testing.T) {
	keys, err := envelope.Parse("encrypt " + envelope.NewKey())
	if err != nil {
		t.Fatal(err)
	}
	c := &envelope.Codec{Keys: keys, Plain: reprise.JSON}
	onlyFields := &history.Failure{Message: "declined", Data: keys.Seal(history.Payload(`{"Card":"visa"}`))} // as release 0.6 could store it
	for _, stored := range []*history.Failure{reprise.FailureOf(c, &declined{"visa"}), onlyFields} {
		opened := opening(c).Failure(&history.Failure{Inner: []*history.Failure{stored}})
		if f := opened.Inner[0]; string(f.Data) != `{"Card":"visa"}` || f.Message != "declined" {
			t.Errorf("the opened failure is %+v", f)
		}
		if f := sealing(c).Failure(opened).Inner[0]; !f.Data.Encrypted() {
			t.Errorf("the sealed failure is %+v", f)
		}
	}
}
