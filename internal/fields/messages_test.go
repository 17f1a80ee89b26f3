package fields

import (
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"testing"
)

func TestOnlyDeclaredFieldsOfAMessageCount(t *testing.T) {
	type line struct{ Price int }
	type taxedLine struct{ Price, Tax int }
	type older struct {
		Lines  []line
		ByShop map[string]line
	}
	type newer struct {
		Lines  []taxedLine
		ByShop map[string]taxedLine
		Coupon *struct{ Code string } `json:"the_coupon"`
		Tags   map[string]struct{}
	}
	var own, other Catalog
	own.Add("paid", reflect.TypeFor[older]())
	other.Add("paid", reflect.TypeFor[newer]())
	other.Add("paid", reflect.TypeFor[struct{ Note any }]())
	paths := map[string][]string{}
	AddNew(paths, other.Describe(true), own.Describe(true))

	for payload, want := range map[string]string{
		`{"Lines":[{"Price":1},{"Agent":1,"tax":2}]}`: "tax",
		`{"ByShop":{"a.b":{"Tax":2}}}`:                "Tax",
		`{"Agent":1,"the_coupon":{"Code":"x"}}`:       "the_coupon",
		`{"Tags":{"new":{}}}`:                         "Tags",
		`{"Note":{"any":1}}`:                          "Note",
		`{"Lines":[{"Price":1,"Tax":0,"Agent":1}]}`:   "",
		`{"Tax":2,"Code":"x","Not":1}`:                "",
		`{"the_coupon":{"Agent":1}}`:                  "",
		`null`:                                        "",
	} {
		var value older
		decodeErr := json.Unmarshal([]byte(payload), &value)
		again, err := json.Marshal(value)
		if err := errors.Join(decodeErr, err); err != nil {
			t.Fatal(err)
		}
		trip := RoundTrip{Before: Read(payload).json, After: Read(again).json}
		if got, _ := trip.Only(paths["paid"]).Loss(NonEmpty, Declare(reflect.TypeFor[older](), false)); got != want {
			t.Errorf("%s loses %q, want %q", payload, got, want)
		}
	}
}

func TestACatalogIsBounded(t *testing.T) {
	var c Catalog
	for i := range maxNameBytes {
		c.Add(fmt.Sprintf("%08d", i), reflect.TypeFor[struct{ A int }]())
	}
	if len(c.types) != maxNameBytes/8 {
		t.Errorf("it has %d names", len(c.types))
	}
}

func TestAnotherTypeOfAMessageHidesNoNewField(t *testing.T) {
	var own, other Catalog
	own.Add("approved", reflect.TypeFor[struct{ Cents int }]())
	own.Add("approved", reflect.TypeFor[struct{ Cents, Discount int }]())
	other.Add("approved", reflect.TypeFor[struct{ Cents, Discount int }]())
	paths := map[string][]string{}
	if AddNew(paths, own.Describe(true), own.Describe(true)); len(paths) > 0 {
		t.Errorf("the same declarations add %v", paths)
	}
	if AddNew(paths, other.Describe(true), own.Describe(true)); !slices.Contains(paths["approved"], ".discount") {
		t.Errorf("the paths are %v", paths)
	}
}

func TestAMessageHasTheNamesOfOtherCodecs(t *testing.T) {
	var c Catalog
	c.Add("paid", reflect.TypeFor[struct {
		Discount int `json:"off" msgpack:"disc,omitempty"`
		Fee      int `json:"-"`
	}]())
	for inJSON, want := range map[bool]string{true: ".off", false: ".disc .discount .fee .off"} {
		if got := c.Describe(inJSON)["paid"]; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestOnlyChangesOfASharedMessageCount(t *testing.T) {
	const before = ".amount .id\n.id"
	for name, after := range map[string]string{
		"the larger type grows":  ".amount .id .reason\n.id",
		"the smaller type grows": ".amount .id\n.id .reason",
		"both grow":              ".amount .id .reason\n.id .reason",
		"a third type":           ".amount .id\n.id\n.id .reason",
	} {
		older, newer := map[string]string{"paid": before}, map[string]string{"paid": after}
		forOlder, forNewer := map[string][]string{}, map[string][]string{}
		AddNew(forOlder, newer, older)
		AddNew(forNewer, older, newer)
		if !slices.Equal(forOlder["paid"], []string{".reason"}) || len(forNewer) > 0 {
			t.Errorf("%s: the older release must not drop %v, and the newer one %v", name, forOlder, forNewer)
		}
	}
}
