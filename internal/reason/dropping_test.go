package reason

import (
	"testing"
)

func TestNoWithdrawalHelpsARunThatHasReadTheField(t *testing.T) {
	dropping := Dropping("paid", "")
	for err, want := range map[error]bool{dropping: true, AlreadyRead(dropping): false} {
		if _, got := ReadDropping(`it does not read the event "sheet", because ` + err.Error()); got != want {
			t.Errorf("%v: got %t", err, got)
		}
	}
}
