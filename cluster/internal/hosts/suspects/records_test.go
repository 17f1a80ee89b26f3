package suspects

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/vmihailenco/msgpack/v5"

	"github.com/reprise-run/reprise/cluster/internal/hosts/lastwords"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/suspicion"
)

// The instances may have been purged, and the activity may never be called again.
func TestOldNamesGoWithoutAChange(t *testing.T) {
	withMachine(t, func(m *machine) {
		name := subject{Name: "pay"}
		m.change(name, func(r *record, _ time.Time) bool {
			r.Level, r.Held = suspicion.Alone, []suspicion.Task{{Instance: "order-1"}, {Instance: "order-2"}, {Instance: "order-3"}}
			return true
		})
		for _, want := range []bool{true, false} {
			time.Sleep(keepSuspected/2 + time.Second) // simulated; the record expires in the second round
			m.start()
			held := m.table.get(name).isHeld()
			file, err := lastwords.Load(m.disk, activitiesFile)
			if err != nil || held != want || bytes.Contains(file, []byte("order-1")) != want {
				t.Errorf("want it held: %v; it is: %v; the file has %s, %v", want, held, file, err)
			}
		}
	})
}

func TestNodesAgreeInAnyOrder(t *testing.T) {
	at, pay, order := time.Now(), subject{Name: "pay"}, turnOf("h", "1").subject
	a := listOf(map[subject]record{pay: {Changed: at, Level: 2}, order: {Changed: at.Add(1)}})
	b := listOf(map[subject]record{pay: {Changed: at.Add(1), Level: 3}, order: {Changed: at, Level: 4}})
	for _, lists := range [][]recordList{{a, b}, {b, a}, {a, b, a}} {
		merged := table{rows: make(map[subject]row)}
		for _, l := range lists {
			l.mergeInto(&merged)
		}
		if merged.get(pay).Level != 3 || merged.get(order).Level != 0 || merged.activities.Load() != 1 || merged.turns.Load() != 0 {
			t.Errorf("%+v", merged.all())
		}
	}
}

// A run that saw the count 0 would begin without a trial.
func TestASuspectCountsWhileItsRecordChanges(t *testing.T) {
	records := table{rows: make(map[subject]row)}
	suspect := func() {
		records.change(subject{Name: "pay"}, func(r *record, _ time.Time) bool {
			r.Level = suspicion.Suspect
			return true
		})
	}
	suspect()
	var changing sync.WaitGroup
	var done atomic.Bool
	changing.Go(func() {
		for range 100_000 {
			suspect()
		}
		done.Store(true)
	})
	defer changing.Wait()
	for !done.Load() {
		if n := records.activities.Load(); n != 1 {
			t.Fatalf("counted %d suspected activities", n)
		}
	}
}

func TestRecordsAreBounded(t *testing.T) {
	withMachine(t, func(m *machine) {
		culprit := turnOf("h", "culprit")
		if _, err := m.killUntilHeld(culprit); err == nil {
			m.t.Fatal("it is not held")
		}
		for i := range maxRecords {
			m.Turns.countDeath(note{Run: turnOf("h", fmt.Sprint(i)), Process: "x"})
		}
		if n := len(m.table.all()); n > maxRecords || int(m.table.turns.Load()) != n || !m.table.get(culprit.subject).isHeld() {
			m.t.Errorf("there are %d records", n)
		}
	})
}

// A node gets each change until it has answered, and a new process of it gets all records.
func TestNewsHasWhatANodeLacks(t *testing.T) {
	withMachine(t, func(m *machine) {
		m.hear("b", news{Process: 1})
		m.Turns.countDeath(note{Run: turnOf("h", "1"), Process: "x"})
		want := func(records int) {
			t.Helper()
			n, _, to := m.newsFor("b", nil)
			if len(n.Turns) != records || m.lacksNews("b") != (records > 0) {
				t.Errorf("want %d records: %+v", records, n.Turns)
			}
			m.node("b").has = to
		}
		want(2) // with the name
		want(0)
		m.Turns.countDeath(note{Run: turnOf("h", "2"), Process: "x"})
		want(1)
		m.hear("b", news{Process: 2})
		want(3)
	})
}

// Release 0.6 would take the record of a turn for that of an activity.
func TestRelease06SeesOnlyActivities(t *testing.T) {
	b, err := msgpack.Marshal(news{recordList: listOf(map[subject]record{{Name: "pay"}: {Level: 2}, turnOf("h", "1").subject: {Level: 4}})})
	var old struct {
		Names []struct {
			Name  struct{ Scope, Activity string }
			Level int
		}
	}
	if err := errors.Join(err, msgpack.Unmarshal(b, &old)); err != nil || fmt.Sprint(old.Names) != "[{{ pay} 2}]" {
		t.Errorf("%+v, %v", old, err)
	}
}

func TestFilesOfRelease06Open(t *testing.T) {
	const (
		death = `{"ID":"%d","At":"2000-01-01T00:00:00Z","Where":"node b","Alone":true,"Hub":"h","Instance":"culprit","Execution":"e","Operation":"o"}`
		cases = `{"Version":1,"Cases":[{"Program":"p","Kind":"turn","Name":"order","Hub":"h","Instance":"culprit","Entries":[` + death + `,` + death + `,` + death + `]},` +
			`{"Program":"p","Kind":"turn","Name":"order","Hub":"h","Instance":"cleared","Entries":[{"ID":"9","At":"2000-01-01T00:00:00Z","Standing":2}]}]}`
		names = `[{"Name":{"Scope":"h","Activity":"pay"},"Changed":"2000-01-01T00:00:00Z","Level":4,"Ran":0,"Suspected":"2000-01-01T00:00:00Z",` +
			`"Held":null,"Until":"0001-01-01T00:00:00Z","Holds":0,"Programs":null}]`
		running = `{"Program":"p","Kind":"turn","Name":"order","Hub":"h","Instance":"noted","Execution":"e","Process":"9","Alone":true}`
	)
	withMachine(t, func(m *machine) {
		_, err := m.Turns.notes.file.Write([]byte(running))
		if err := errors.Join(err, lastwords.Save(m.disk, turnsFile, fmt.Appendf(nil, cases, 6, 7, 8)), lastwords.Save(m.disk, activitiesFile, []byte(names))); err != nil {
			t.Fatal(err)
		}
		m.start()
		levels := make(map[string]int)
		for s, r := range m.table.all() {
			levels[s.Name+" "+string(s.Instance)] = r.Level
		}
		if !maps.Equal(levels, map[string]int{"pay ": 4, "order ": 3, "order culprit": suspicion.Held, "order noted": turnSuspect}) {
			t.Error(levels)
		}
		culprit := turnOf("h", "culprit")
		culprit.Execution = "e"
		if _, err := m.run(culprit, false); !errors.Is(err, contract.ErrEndsProcess) || !strings.Contains(err.Error(), `operation "o"`) {
			t.Errorf("the culprit: %v", err)
		}
		if stored, err := lastwords.Load(m.disk, activitiesFile); err != nil || string(stored) != names {
			t.Errorf("the names are stored as %s, %v", stored, err)
		}
	})
}
