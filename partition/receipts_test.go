package partition

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise/history"
)

func TestReceiptsAreForgottenByDay(t *testing.T) {
	s, day := newMapStore(), func(n int) time.Time { return at(0).AddDate(0, 0, n) }
	for n := range 10 {
		SetReceipt(s, anAddress, fmt.Sprint("r", n), day(n), Receipt{Sent: day(n)})
	}
	if err := ForgetReceipts(s, 7, day(4)); err != nil {
		t.Fatal(err)
	}
	for n := range 10 {
		r, err := ReadReceipt(s, anAddress, fmt.Sprint("r", n), day(n), day(0), day(9))
		if err != nil || (r != nil) != (n >= 4) {
			t.Errorf("receipt of day %d: %v, %v", n, r, err)
		}
	}
}

func TestWhichCopiesAReceiptAnswers(t *testing.T) {
	s, sent := newMapStore(), at(0)
	read := func(a Address, sent time.Time) *Receipt {
		r, err := ReadReceipt(s, a, "r", sent, at(0), at(0).Add(history.ReceiptAge))
		if err != nil {
			t.Fatal(err)
		}
		return r
	}
	SetReceipt(s, anAddress, "r", sent, Receipt{Sent: sent, Answer: Answer{Code: 2}})
	if r := read(anAddress, sent); r == nil || r.Code != 2 {
		t.Errorf("a copy of the refused request gets %+v", r)
	}
	again := sent.AddDate(0, 0, 2)
	if r := read(anAddress, again); r != nil {
		t.Errorf("a new try gets %+v", r)
	}
	success := Receipt{Sent: again, Answer: Answer{Execution: "x", Started: true}}
	SetReceipt(s, anAddress, "r", again, success)
	for _, sent := range []time.Time{sent, again, again.Add(time.Hour)} {
		if r := read(anAddress, sent); r == nil || r.Answer != success.Answer {
			t.Errorf("the copy of %v gets %+v", sent, r)
		}
	}
	if r := read(NewAddress(7, anAddress.Hub, "other"), sent); r != nil {
		t.Errorf("another instance gets %+v", r)
	}
}

func TestCheckOfReceipts(t *testing.T) {
	day := func(n int) time.Time { return at(0).AddDate(0, 0, n) }
	answer := func(s Store, request string, n int, code uint8) {
		SetReceipt(s, anAddress, request, day(n), Receipt{Sent: day(n), Answer: Answer{Code: code}})
	}
	sound, _ := running(t)
	answer(sound, "r", 0, 2)
	answer(sound, "r", 1, 0)
	answer(sound, "retried by hand", 0, 0)
	answer(sound, "retried by hand", 8, 0)
	if v, err := Check(sound, 7); err != nil || len(v) > 0 {
		t.Fatalf("the sound state: %v, %v", v, err)
	}
	key := func(n int) []byte { return append(receiptsOfDay(7, dayOf(day(n))), receiptName(anAddress, "r")...) }
	success, _ := sound.Get(key(1))
	for want, breakIt := range map[string]func(*mapStore){
		"had succeeded before": func(s *mapStore) { answer(s, "r", 2, 0) },
		"under a day before":   func(s *mapStore) { s.Delete(key(1)); s.Set(key(0), success) },
		"key has 9 bytes":      func(s *mapStore) { s.Set(receiptsOfDay(7, 1), success) },
		"read receipt":         func(s *mapStore) { s.Set(key(1), success[:4]) },
	} {
		s := sound.clone()
		breakIt(s)
		if v, err := Check(s, 7); !strings.Contains(fmt.Sprint(v, err), want) {
			t.Errorf("found %v, %v; want %q", v, err, want)
		}
	}
}

// Receipts outlive releases, so their form must not change.
func TestFormOfReceipts(t *testing.T) {
	s, sent := newMapStore(), time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	SetReceipt(s, NewAddress(7, "default", "order-42"), "r", sent, Receipt{Sent: sent, Answer: Answer{Execution: "x", Started: true}})
	var got []string
	for key, value := range s.rows {
		got = append(got, fmt.Sprintf("%x %x", key, value), Describe([]byte(key), []byte(value)))
	}
	const want = `000000072b00004fe70c630c81af4e5d4786061202fd0d88f895e1 010094d31886caf21c96320000a178c3
receipts 2026-01-02 0c81af4e5d4786061202fd0d88f895e1: code=0 execution=x started=true`
	if text := strings.Join(got, "\n"); text != want {
		t.Errorf("the row is\n%s\nwant\n%s", text, want)
	}
}
