package partition

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

func TestAnswersAreForgottenByAge(t *testing.T) {
	for _, form := range []KeyForm{ByTime, ByMinute} {
		s := newMapStore()
		for i := range 100 {
			SetAnswer(s, anAddress, form, "r", at(60*float64(i)), Answer{Execution: "x"})
		}
		if err := ForgetAnswers(s, 7, at(60*90)); err != nil {
			t.Fatal(err)
		}
		for i := range 100 {
			a, err := ReadAnswer(s, anAddress, form, "r", at(60*float64(i)))
			if err != nil || (a != nil) != (i >= 90) {
				t.Errorf("form %d: answer of minute %d: %v %v", form, i, a, err)
			}
		}
		if !strings.Contains(s.take(), "- range of answers") {
			t.Errorf("form %d: many rows were deleted one by one", form)
		}
	}
}

// TestPurgeFindsAllAnswers purges one of many instances with answers in the same minutes. Nothing of it may
// be left, and everything of the others must stay.
func TestPurgeFindsAllAnswers(t *testing.T) {
	s := newMapStore()
	addresses := make([]Address, 20)
	for i := range addresses {
		addresses[i] = NewAddress(7, "default", history.InstanceID(fmt.Sprintf("i%d", i)))
	}
	for minute := range 5 {
		for i, a := range addresses {
			if (minute+i)%3 == 0 {
				continue // not all instances have an answer in each minute
			}
			for n := range 3 {
				sent := at(float64(60*minute + 7*n))
				SetAnswer(s, a, ByMinute, fmt.Sprint("r", n), sent, Answer{Execution: "x"})
				reply := &history.UpdateCompleted{Request: fmt.Sprint("u", n), Sent: sent, Result: history.Payload("done")}
				if err := RecordReply(s, a, ByMinute, "x", reply, false); err != nil {
					t.Fatal(err)
				}
			}
		}
	}
	for i, a := range addresses {
		others := 0
		for key := range s.rows {
			if !strings.Contains(key, rows.Path(a)) {
				others++
			}
		}
		newest, err := forgetRequests(s, a, time.Time{})
		last := 4
		if (last+i)%3 == 0 {
			last--
		}
		if want := at(float64(60*last + 14)); err != nil || !newest.Equal(want) {
			t.Errorf("%s: newest request at %v, want %v: %v", a, newest, want, err)
		}
		for key, value := range s.rows {
			if strings.Contains(key, rows.Path(a)) {
				t.Errorf("left of %s: %s", a, Describe([]byte(key), value))
			}
		}
		if len(s.rows) != others {
			t.Errorf("%s: %d rows of other instances are left, want %d", a, len(s.rows), others)
		}
	}
}
