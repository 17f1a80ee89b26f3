package fields

import (
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"
)

type line struct{ Price int }

type order struct {
	Item  string `json:"item"`
	Lines []line
	Notes map[string]line
	Local int `json:"-"`
}

type discounted struct {
	*order
	Discount int
	Until    time.Time
}

type tree struct{ Children []tree }

type migrating struct{ Item string }

func (*migrating) UnmarshalJSON([]byte) error { return nil }

func typeOf[T any]() string { return Describe(reflect.TypeFor[T](), true) }

func TestTakes(t *testing.T) {
	old, repriced := typeOf[order](), typeOf[struct{ Lines []struct{ Price float64 } }]()
	for _, c := range []struct {
		own, sent string
		fit       Fit
		field     string
	}{
		{old, old, Keeps, ""},
		{typeOf[discounted](), old, Keeps, ""},
		{old, typeOf[discounted](), Drops, "Discount"},
		{old, `{"ITEM":"lamp","Discount":0,"Until":"0001-01-01T00:00:00Z","Lines":null}`, Keeps, ""},
		{old, `{"Lines":[{"Price":1},{"Price":2,"Tax":3}]}`, Drops, "Lines.Tax"},
		{old, `{"Notes":{"secret":{"Tax":3}}}`, Drops, "Notes.*.Tax"},
		{old, `{"Local":1}`, Drops, "Local"},
		{old, typeOf[struct{ Exempt map[string]struct{} }](), Drops, "Exempt"},
		{old, `{"Exempt":{"*":{}}}`, Drops, "Exempt"}, // as release 0.5 describes it
		{old, `{"Exempt":{"alice":{}}}`, Drops, "Exempt"},
		{old, `{"Exempt":{}}`, Keeps, ""},
		{None, typeOf[map[int]struct{}](), Drops, ""},
		{old, repriced, Refuses, "Lines.Price"},
		{repriced, `{"Lines":[{"Price":1}]}`, Keeps, ""},
		{old, typeOf[string](), Refuses, ""},
		{typeOf[[]byte](), `"AQ=="`, Keeps, ""},
		{typeOf[any](), old, Keeps, ""},
		{old, Any, Unsure, ""},
		{None, old, Drops, ""},
		{old, None, Keeps, ""},
		{typeOf[tree](), typeOf[tree](), Keeps, ""},
		{typeOf[migrating](), old, Unsure, ""},
		{Describe(reflect.TypeFor[discounted](), false), Describe(reflect.TypeFor[order](), false), Unsure, ""},
		{"", old, Unsure, ""},
		{old, "\x00encrypted", Unsure, ""},
		{"[]", "[1]", Refuses, ""}, // a worker may say anything
	} {
		if fit, field := Read(c.own).Takes(Read(c.sent)); fit != c.fit || field != c.field {
			t.Errorf("%s takes %s: %d at %q, want %d at %q", c.own, c.sent, fit, field, c.fit, c.field)
		}
	}
}

func TestBoundedKeepsShortTypesAndHashesLongOnes(t *testing.T) {
	all := map[string]string{"short": typeOf[order]()}
	for i := range 100 {
		all[fmt.Sprint("long", i)] = fmt.Sprintf(`{"%s":1}`, strings.Repeat("x", 1000))
	}
	bounded := Bounded(all)
	if size := len(fmt.Sprint(bounded)); len(bounded) != len(all) || bounded["short"] != all["short"] || size > 2*maxBytes {
		t.Errorf("%d of %d types are left, in %d bytes, with %s", len(bounded), len(all), size, bounded["short"])
	}
}

func TestARenameChangesNoDescription(t *testing.T) {
	type cents int
	type bill struct{ Price cents }
	type forest struct{ Children []forest }
	type amount struct{ _ int }
	type account struct{ _ int }
	for _, c := range []struct {
		a, b any
		same bool
	}{
		{line{}, bill{}, true},
		{tree{}, forest{}, true},
		{line{}, struct{ Price, Tax int }{}, false},
		{line{}, struct{ Cost int }{}, false},
		{amount{}, account{}, false},
	} {
		if a, b := Describe(reflect.TypeOf(c.a), false), Describe(reflect.TypeOf(c.b), false); (a == b) != c.same {
			t.Errorf("%T is %s, and %T is %s", c.a, a, c.b, b)
		}
	}
}
