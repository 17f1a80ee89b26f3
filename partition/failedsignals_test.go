package partition

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise/history"
)

// failedStore has failed signals, and checks the partition after each change.
type failedStore struct {
	*mapStore
	t *testing.T
}

func failedEntityAt(hub history.TaskHub, key any) Address {
	return NewAddress(7, hub, history.EntityID("e", fmt.Sprint(key)))
}

func (s failedStore) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
	if violations, err := Check(s, 7); err != nil || len(violations) > 0 {
		s.t.Fatal(violations, err)
	}
}

// fail keeps n signals with the operations "0", "1" and so on, as a cluster does below [history.UnhandledLevel].
func (s failedStore) fail(a Address, when time.Time, n, inputBytes int) {
	s.t.Helper()
	s.failFrom(0, a, when, n, inputBytes)
}

func (s failedStore) dismiss(a Address, until time.Time) (more bool) {
	s.t.Helper()
	more, err := DismissFailedSignals(s, a, until)
	s.must(err)
	return more
}

func (s failedStore) failFrom(first uint64, a Address, when time.Time, n, inputBytes int) {
	s.t.Helper()
	var all []history.FailedSignal
	for i := range n {
		all = append(all, history.FailedSignal{Operation: fmt.Sprint(i), Time: when, Input: make(history.Payload, inputBytes), Failure: &history.Failure{Message: "no"}})
	}
	s.must(KeepFailedSignals(s, a, all, first))
}

func (s failedStore) expect(a Address, kept int, count int64) []history.FailedSignal {
	s.t.Helper()
	all, n, err := ReadFailedSignals(s, a)
	if err != nil || len(all) != kept || n != count {
		s.t.Fatalf("%s keeps %d and counts %d, want %d and %d: %v", a, len(all), n, kept, count, err)
	}
	return all
}

func TestDroppedEventsPushNoSignalOut(t *testing.T) {
	s, entity := failedStore{newMapStore(), t}, failedEntityAt("h", 0)
	order := func(i int) Address { return NewAddress(7, "h", history.InstanceID(fmt.Sprint("order-", i))) }
	s.fail(entity, at(0), 1, 1)
	for i := range maxFailedInLog/maxFailedOfEntity + 1 {
		s.fail(order(i), at(1), maxFailedOfEntity, 1)
	}
	s.expect(entity, 1, 1)
	s.expect(order(0), 0, 0)
	s.expect(order(1), maxFailedOfEntity, maxFailedOfEntity)
	_, err := DeleteFailedSignals(s, 7, "h")
	s.must(err)
	s.expect(order(1), 0, 0)
}

func TestFailedSignalsAreBoundedBelowTheirLevel(t *testing.T) {
	s := failedStore{newMapStore(), t}
	quiet, noisy, other := failedEntityAt("h", "quiet"), failedEntityAt("h", "noisy"), failedEntityAt("other", 0)
	s.fail(other, at(0), 1, 1)
	s.fail(quiet, at(1), 2, 1)
	s.fail(noisy, at(2), 1500, 1)
	if all := s.expect(noisy, 100, 1500); all[0].Operation != "1499" || all[99].Operation != "1400" {
		t.Errorf("kept are %s to %s, not the newest", all[0].Operation, all[99].Operation)
	}
	s.expect(quiet, 2, 2)

	for key := range 9 {
		s.fail(failedEntityAt("h", key), at(3), 100, 1)
	}
	s.expect(quiet, 0, 0)
	s.expect(noisy, 100, 1500)
	s.fail(quiet, at(4), 3, 1)
	s.expect(noisy, 97, 1500)

	for key := range 5 {
		s.fail(failedEntityAt("large", key), at(5), 40, history.MaxFailedInputBytes+1)
	}
	s.expect(failedEntityAt("large", 0), 3, 40)
	if f := s.expect(failedEntityAt("large", 4), 31, 40)[0]; !f.InputIsCut() || len(f.Input) != history.MaxFailedInputBytes || f.InputBytes != history.MaxFailedInputBytes+1 {
		t.Errorf("kept %d bytes of %d", len(f.Input), f.InputBytes)
	}
	s.expect(other, 1, 1)
}

func TestFailedSignalWithLargeError(t *testing.T) {
	s, a := failedStore{newMapStore(), t}, failedEntityAt("h", 0)
	large := &history.Failure{Code: "shop.no", Message: strings.Repeat("ü", 30_000), Data: make(history.Payload, 1<<20)}
	s.must(KeepFailedSignals(s, a, []history.FailedSignal{{Operation: "op", Time: at(1), Failure: large}}, 1))
	if f := s.expect(a, 1, 1)[0]; f.Input != nil || f.Failure.Code != "shop.no" || f.Failure.Bytes() > maxKeptFailureBytes || !strings.HasSuffix(f.Failure.Message, "ü…") {
		t.Errorf("kept input %q, code %q, %d bytes", f.Input, f.Failure.Code, f.Failure.Bytes())
	}
}

func TestFailedSignalsLeaveNoRows(t *testing.T) {
	s, a, b := failedStore{newMapStore(), t}, failedEntityAt("h", "a"), failedEntityAt("h", "ab")
	s.fail(a, at(1), 120, 1)
	s.fail(b, at(2), 70, 1)
	s.fail(a, at(3), 2, 1)
	s.failFrom(1<<24, a, at(4), dismissedAtOnce, 1)
	s.failFrom(1<<25, a, at(5), 1, 1<<20)
	s.failFrom(1<<25, a, at(6), 3, 1)
	s.failFrom(1<<25, b, at(6), 1, 1<<20)
	s.dismiss(a, at(0))
	s.expect(a, 100, 126+dismissedAtOnce)
	s.dismiss(a, at(1))
	s.expect(a, 100, 6+dismissedAtOnce)
	if !s.dismiss(a, at(5)) || s.dismiss(a, at(5)) {
		t.Error("want two steps for so many signals")
	}
	s.expect(a, 3, 3)
	s.dismiss(a, at(6))
	_, err := PurgeFailedSignals(s, b)
	s.must(err)
	if len(s.rows) > 0 {
		t.Errorf("%d rows are left", len(s.rows))
	}
}

func TestCheckFindsLostRowsOfFailedSignals(t *testing.T) {
	s := failedStore{newMapStore(), t}
	s.fail(failedEntityAt("h", "a"), at(1), 2, 1)
	s.failFrom(1<<24, failedEntityAt("h", "a"), at(2), 2, 1)
	var keys []string
	for key := range s.rows {
		keys = append(keys, key)
	}
	for _, key := range keys {
		value := bytes.Clone(s.rows[key])
		delete(s.rows, key)
		if violations, err := Check(s, 7); err != nil || len(violations) == 0 {
			t.Errorf("without %s: no violation, %v", Describe([]byte(key), value), err)
		}
		s.rows[key] = value
	}
}

// withFailedSignalRows adds the rows of a failed signal to those for the golden file.
func withFailedSignalRows(rows map[string][2][]byte) map[string][2][]byte {
	s, log := newMapStore(), &failedLog{prefix: failedPrefix(7, anEntity.Hub)}
	failed := history.FailedSignal{Operation: "withdraw", Time: at(3), Input: history.Payload("42"), Failure: &history.Failure{Type: "error", Message: "no"}}
	if err := KeepFailedSignals(s, anEntity, []history.FailedSignal{failed}, 0); err != nil {
		panic(err)
	}
	for name, key := range map[string][]byte{"failed-log": log.key(failedLogRow), "failed-entity": log.entityKey(anEntity.ID), "failed-signal": log.signalKey(0)} {
		rows[name] = [2][]byte{key, s.rows[string(key)]}
	}
	if err := KeepFailedSignals(s, anEntity, []history.FailedSignal{failed}, 1<<24); err != nil {
		panic(err)
	}
	own := append(log.ownKey(anEntity.ID, 1<<24), 0, 0)
	for name, key := range map[string][]byte{"failed-log-own": log.key(failedLogRow), "failed-entity-own": log.entityKey(anEntity.ID), "failed-own": own} {
		rows[name] = [2][]byte{key, s.rows[string(key)]}
	}
	return rows
}
