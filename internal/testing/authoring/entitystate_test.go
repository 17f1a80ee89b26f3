package authoring_test

import (
	"bytes"
	"crypto/rand"
	"encoding/gob"
	"encoding/json"
	"errors"
	"strings"
	"testing"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/envelope"
)

type punchCard struct {
	_      struct{} `reprise:"ignore=Points"`
	Visits int
	Trips  map[string][]struct{ To string }
}

// saltedGob needs a type, and encodes a value differently each time.
type saltedGob struct{}

func (saltedGob) Encode(v any) ([]byte, error) {
	b := bytes.NewBufferString(rand.Text()[:8])
	err := gob.NewEncoder(b).Encode(v)
	return b.Bytes(), err
}

func (saltedGob) Decode(data []byte, v any) error {
	return gob.NewDecoder(bytes.NewReader(data[8:])).Decode(v)
}

func punch(c reprise.Codec, older bool, state []byte, operations ...string) *reprise.EntityRun {
	r := reprise.NewRegistry(reprise.WithCodec(c))
	for _, name := range []string{"read", "visit", "rewrite", "close"} {
		op := reprise.NewOperation[reprise.None, int](reprise.NewEntity[punchCard]("card"), name)
		reprise.Bind(r, op, func(e *reprise.EntityContext, s *punchCard, _ reprise.None) (int, error) {
			switch name {
			case "visit":
				s.Visits++
			case "rewrite":
				e.Rewrite()
			case "close":
				e.Delete()
			}
			return s.Visits, nil
		})
	}
	code, _ := r.Entity("card")
	run := code.Begin(reprise.EntityInfo{Entity: "@card@a", Fit: history.FitFully, Older: older}, state)
	for _, name := range operations {
		if !run.Full() {
			doAlone(run, name, "")
		}
	}
	return run
}

func TestAnUnchangedStateKeepsItsBytes(t *testing.T) {
	for _, c := range []reprise.Codec{reprise.JSON, saltedGob{}} {
		state, _ := c.Encode(struct {
			Visits, Points int
			Trips          map[string][]struct{ To string }
			Note           string
		}{Visits: 1, Points: 500, Note: "a customer since the first day"})
		if b := punch(c, false, state, "read", "read").Batch(); !bytes.Equal(b.State, state) || len(b.Results) != 2 {
			t.Errorf("%T: reads have left %q", c, b.State)
		}
		for _, write := range []string{"visit", "rewrite", "close"} {
			if b := punch(c, false, state, "read", write).Batch(); bytes.Equal(b.State, state) != (c == reprise.JSON) { // only JSON shows the note
				t.Errorf("%T: %s has left %q", c, write, b.State)
			}
			if run := punch(c, true, state, "read", write); run.Unfit() == nil || len(run.Batch().Results) != 1 || !bytes.Equal(run.Batch().State, state) {
				t.Errorf("%T: %s of an older release: %+v", c, write, run.Batch())
			}
		}
	}
}

func TestAnOlderReleaseDropsNoField(t *testing.T) {
	for state, results := range map[string]int{
		`{"Visits":1,"Trips":null,"Tags":null}`:               2,
		`{"Visits":1,"Trips":null,"Limit":0}`:                 1, // without it, there may be no limit
		`{"Visits":1,"Trips":null,"Payees":[]}`:               1,
		`{"Visits":1,"Trips":{"May":[{"To":"x","Miles":3}]}}`: 1,
		`{"Visits":1,"Trips":null,"Set":{"a":{}}}`:            1,
		`{"Calls":1,"Trips":null}`:                            0, // the read would say 0
	} {
		if b := punch(reprise.JSON, true, []byte(state), "read", "visit").Batch(); len(b.Results) != results || results < 2 && string(b.State) != state {
			t.Errorf("%s: %d results, want %d; state %s", state, len(b.Results), results, b.State)
		}
	}
}

func TestAnUnchangedStateGetsThePresentKey(t *testing.T) {
	keys, err := envelope.Parse("encrypt " + envelope.NewKey())
	if err != nil {
		t.Fatal(err)
	}
	c, plain := &envelope.Codec{Keys: keys, Plain: reprise.JSON}, `{"Points":500}`
	sealed := punch(c, false, []byte(plain), "read").Batch().State
	if opened, err := keys.Open(sealed); err != nil || !sealed.Encrypted() || string(opened) != plain {
		t.Errorf("the state is %q, %v", sealed, err)
	}
	if b := punch(c, true, []byte(`{"Visits":1,"Trips":null,"Points":500}`), "read").Batch(); !b.State.Encrypted() || !b.KeepsWriter {
		t.Errorf("an older release has left %+v", b)
	}
	if again := punch(c, false, sealed, "read").Batch().State; !bytes.Equal(again, sealed) {
		t.Error("the next read has encrypted the state again")
	}
}

// coinJar has had Euros before it had Cents.
type coinJar struct {
	_     struct{} `reprise:"ignore=*"`
	Cents int
}

func (w *coinJar) UnmarshalJSON(data []byte) error {
	var both struct{ Euros, Cents int }
	err := json.Unmarshal(data, &both)
	w.Cents = both.Cents + 100*both.Euros
	return err
}

func TestAReadStoresAMigration(t *testing.T) {
	r := reprise.NewRegistry()
	read := reprise.NewOperation[reprise.None, int](reprise.NewEntity[coinJar]("jar"), "read")
	reprise.Bind(r, read, func(_ *reprise.EntityContext, w *coinJar, _ reprise.None) (int, error) { return w.Cents, nil })
	code, _ := r.Entity("jar")
	for _, c := range []struct {
		state, want string
		older       bool
	}{
		{`{"Euros":5}`, `{"Cents":500}`, false},
		{`{"Euros":5,"Cents":0}`, `{"Cents":500}`, false},
		{`{"Euros":5,"Cents":0}`, `{"Euros":5,"Cents":0}`, true},
		{`{"Cents":1,"Points":5}`, `{"Cents":1,"Points":5}`, false},
		{`{"Mills":5}`, `{"Mills":5}`, false},
	} {
		run := code.Begin(reprise.EntityInfo{Entity: "@jar@a", Fit: history.FitFully, Older: c.older}, []byte(c.state))
		doAlone(run, "read", "")
		if b := run.Batch(); string(b.State) != c.want || len(b.Results) != 1 || b.Results[0].Failure != nil {
			t.Errorf("%+v: state %s, results %+v", c, b.State, b.Results)
		}
	}
}

// club has had one Owner, one Debtor and one Score.
type club struct {
	_      struct{}            `reprise:"ignore=*"`
	Owners map[string]struct{} `json:",omitempty"`
	Debts  map[string]int      `json:",omitempty"`
	Scores []int               `json:",omitempty"`
	Place  [2]int
}

func (c *club) UnmarshalJSON(data []byte) error {
	type plain club
	var old struct {
		Owner, Debtor string
		Score         *int
	}
	err := errors.Join(json.Unmarshal(data, (*plain)(c)), json.Unmarshal(data, &old))
	switch {
	case old.Owner != "":
		c.Owners = map[string]struct{}{old.Owner: {}}
	case old.Debtor != "":
		c.Debts = map[string]int{old.Debtor: 0}
	case old.Score != nil:
		c.Scores = []int{*old.Score}
	}
	return err
}

func TestAReadStoresAMigrationIntoEmptyEntries(t *testing.T) {
	r := reprise.NewRegistry()
	read := reprise.NewOperation[reprise.None, int](reprise.NewEntity[club]("club"), "read")
	reprise.Bind(r, read, func(*reprise.EntityContext, *club, reprise.None) (int, error) { return 0, nil })
	code, _ := r.Entity("club")
	for state, want := range map[string]string{
		`{"Owner":"ann"}`:               `{"Owners":{"ann":{}},"Place":[0,0]}`,
		`{"Debtor":"bob"}`:              `{"Debts":{"bob":0},"Place":[0,0]}`,
		`{"Score":0}`:                   `{"Scores":[0],"Place":[0,0]}`,
		`{"owners":{"ann":{}},"Fee":5}`: `{"owners":{"ann":{}},"Fee":5}`,
		`{"Owners":{"ann":{}},"Fee":5}`: `{"Owners":{"ann":{}},"Fee":5}`, // the zeros of an array are no migration
	} {
		run := code.Begin(reprise.EntityInfo{Entity: "@club@a", Fit: history.FitFully}, []byte(state))
		if doAlone(run, "read", ""); string(run.Batch().State) != want {
			t.Errorf("%s has become %s, want %s", state, run.Batch().State, want)
		}
	}
}

// keyRing writes with the first of its keys, and reads with all.
type keyRing struct {
	keys  string
	plain reprise.Codec
}

func (k keyRing) Encode(v any) ([]byte, error) {
	data, err := k.plain.Encode(v)
	return append([]byte(k.keys[:1]), data...), err
}

func (k keyRing) Decode(data []byte, v any) error {
	if !bytes.ContainsAny(data[:1], k.keys) {
		return errors.New("unknown key")
	}
	return k.plain.Decode(data[1:], v)
}

func TestAReadRetiresTheKeyOfAUsersCodec(t *testing.T) {
	for plain, value := range map[reprise.Codec]any{reprise.JSON: map[string]int{"Visits": 1, "Points": 500}, saltedGob{}: punchCard{Visits: 1}} {
		state, _ := keyRing{"a", plain}.Encode(value)
		if got := punch(keyRing{"ba", plain}, true, state, "read").Batch().State; !bytes.Equal(got, state) {
			t.Errorf("%T: an older release has left %q", plain, got)
		}
		var got struct{ Visits, Points int }
		err := keyRing{"b", plain}.Decode(punch(keyRing{"ba", plain}, false, state, "read").Batch().State, &got)
		if err != nil || got.Visits != 1 || plain == reprise.JSON && got.Points != 500 {
			t.Errorf("%T: without the old key: %+v, %v", plain, got, err)
		}
	}
}

// cardsOnly protects only values of one type.
type cardsOnly struct{}

func (cardsOnly) Encode(v any) ([]byte, error) {
	data, err := json.Marshal(v)
	switch v.(type) {
	case punchCard, *punchCard:
		data = append([]byte("sealed"), data...)
	}
	return data, err
}

func (cardsOnly) Decode(data []byte, v any) error {
	return json.Unmarshal(bytes.TrimPrefix(data, []byte("sealed")), v)
}

func TestAReadKeepsTheBytesOfAUsersCodec(t *testing.T) {
	for state, c := range map[string]reprise.Codec{
		`a{"Visits":1}`:                   keyRing{"a", reprise.JSON}, // a new field would make a rollback wait
		`sealed{"Visits":1,"Points":500}`: cardsOnly{},
	} {
		if b := punch(c, false, []byte(state), "read").Batch(); string(b.State) != state || len(b.Results) != 1 || b.Results[0].Failure != nil {
			t.Errorf("%s has become %s; results %+v", state, b.State, b.Results)
		}
	}
}

// Even an operation that only reads would see a zero.
func TestARenamedFieldOfAStateHoldsEachOperation(t *testing.T) {
	type account struct {
		Amount int `json:",omitempty"`
	}
	r := reprise.NewRegistry()
	read := reprise.NewOperation[reprise.None, int](reprise.NewEntity[account]("card"), "read")
	reprise.Bind(r, read, func(_ *reprise.EntityContext, s *account, _ reprise.None) (int, error) { return s.Amount, nil })
	code, _ := r.Entity("card")
	run := code.Begin(reprise.EntityInfo{Entity: "@card@a", Fit: history.FitFully}, []byte(`{"Points":3000}`))
	doAlone(run, "read", "")
	if unfit := run.Unfit(); unfit == nil || !strings.HasSuffix(unfit.Error(), `"Amount" is missing, and the code would drop the field "Points"`) {
		t.Errorf("got %v", unfit)
	}
}
