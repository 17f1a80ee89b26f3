package fields

import (
	"encoding/json"
	"encoding/json/jsontext"
	"errors"
	"reflect"
	"strings"
	"sync"
	"testing"
	"time"
)

type (
	writeOnly struct{ N int }
	userID    struct{ ID int }
	orderID   struct{ ID int }
	stamped   struct {
		time.Time
		Name string
	}
	day       struct{ time.Time }
	ownStamps struct {
		time.Time
		Name  string
		cache int
	}
	branch struct {
		Name     string
		Children []*branch `json:"children,omitempty"`
		hidden   int
	}
)

func (writeOnly) MarshalJSON() ([]byte, error) { return []byte("1"), nil }
func (ownStamps) MarshalJSON() ([]byte, error) { return []byte("1"), nil }
func (*ownStamps) UnmarshalJSON([]byte) error  { return nil }

type (
	appendOnly struct{ N int }
	streamed   struct{ text string }
)

func (appendOnly) AppendText(b []byte) ([]byte, error) { return append(b, 'a'), nil }
func (s streamed) MarshalJSONTo(e *jsontext.Encoder) error {
	return e.WriteToken(jsontext.String(s.text))
}
func (s *streamed) UnmarshalJSONFrom(d *jsontext.Decoder) error {
	token, err := d.ReadToken()
	s.text = token.String()
	return err
}

type protoLike struct {
	sizeCache int
	N         int
}

func (*protoLike) ProtoReflect() {}

func TestTypesThatCannotSurvive(t *testing.T) {
	for _, c := range []struct {
		v    any
		want string
	}{
		{map[string][]writeOnly{}, "cannot decode"},
		{&stamped{}, "leave out its field Name"},
		{struct {
			userID
			orderID
		}{}, "two fields ID"},
		{appendOnly{}, "cannot decode"},
		{struct {
			streamed
			Name string
		}{}, "leave out its field Name"},
		{struct {
			json.Number
			Name string
		}{}, "leave out its field Name"},
		{[]map[userID]int{}, "keys that JSON cannot keep"}, {map[any]int{}, "keys that JSON cannot keep"},
		{struct {
			ID int `json:",case:strict"`
		}{}, "option case:strict"},
		{streamed{}, ""}, {map[time.Time]map[float64]json.Number{}, ""},
		{day{}, ""}, {ownStamps{}, ""}, {branch{}, ""}, {time.Time{}, ""}, {json.RawMessage{}, ""}, {&protoLike{}, ""},
	} {
		if err := PlanOf(reflect.TypeOf(c.v)).Problem(); (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%T: got %v, want %q", c.v, err, c.want)
		}
	}
}

func TestWhatEncodingLoses(t *testing.T) {
	type guarded struct {
		mu    sync.Mutex
		cache int `json:"-"`
		N     int
	}
	type shadowing struct {
		userID
		ID int
	}
	locked, message := &guarded{cache: 1}, &protoLike{sizeCache: 1}
	locked.mu.Lock()
	for _, c := range []struct {
		v    any
		want error
	}{
		{branch{Children: []*branch{nil, {hidden: 1}}}, ErrLostField},
		{map[string]any{"a": branch{hidden: 1}}, ErrLostField},
		{shadowing{userID{1}, 2}, ErrLostField},
		{stamped{Name: "a"}, ErrLostField},
		{branch{Name: "\xf6"}, ErrBadText},
		{map[string]int{"\xf6": 1}, ErrBadText},
		{branch{Name: "\ufffd"}, nil}, {[]byte{0xf6}, nil}, {shadowing{ID: 2}, nil}, {locked, nil}, {message, nil},
		{streamed{"a"}, nil}, {ownStamps{Name: "\xf6", cache: 1}, nil}, {day{time.Now()}, nil}, {[]any{time.Now(), nil}, nil},
	} {
		if err := PlanOf(reflect.TypeOf(c.v)).Lost(reflect.ValueOf(c.v), true); !errors.Is(err, c.want) {
			t.Errorf("%T: got %v, want %v", c.v, err, c.want)
		}
	}
}

type scanned struct {
	_ struct{} `reprise:"ignore=old"`
	userID
	Lines map[string][]line `json:"lines,omitzero"`
	Tree  *branch
	Raw   json.RawMessage `json:",omitempty"`
	Any   any             `json:",omitempty"`
}

var scans = map[string]Findings{
	`{}`:          {},
	`{"ID":null}`: {Gap: `the field "ID" is null, and no other has a value; use a pointer or omitzero if it may be`},
	`{"ID":1,"Tree":null,"lines":{"a":[null]}}`:                                                            {Gap: "an item is null; use a pointer if it may be"},
	` { "id" : 1 , "L\u0069nes" : {"a\\":[{"price":1 }],"b":null}, "Any":{"x":[1,"\"}"]}, "Raw":{"y":1}} `: {},
	`{"ID":1,"extra":{"a":["]"]}}`:                                                                         {MayDrop: true},
	`{"old":1,"none":null}`:                                                                                {MayDrop: true},
	`{"user":1}`:                                                                                           {MayDrop: true, Unknown: "user", Missing: "ID", Stray: "user"},
	`{"lines":{"a":[{},{"Cents":1}]}}`:                                                                     {MayDrop: true, Unknown: "Cents", Missing: "Price", Stray: "Cents"},
	`{"Tree":{"children":[{"old":1}]}}`:                                                                    {MayDrop: true},
	`{"Tree":{"hidden":1}}`:                                                                                {MayDrop: true, Unknown: "hidden", Missing: "Name", Stray: "hidden"},
	"{\"Any\":[\"\xf6\"]}":                                                                                 {BadText: true},
	"{\"ID\":1,\"Raw\":\"\xf6\",\"x\":\"\xf6\"}":                                                           {MayDrop: true},
}

func TestScan(t *testing.T) {
	for text, want := range scans {
		if got := PlanOf(reflect.TypeFor[scanned]()).Scan([]byte(text)); got != want {
			t.Errorf("%s: got %+v, want %+v", text, got, want)
		}
	}
}

func TestScanFollowsTheTags(t *testing.T) {
	type tagged struct {
		Price int    `json:"€"`
		User  userID `json:",embed"`
	}
	for text, unknown := range map[string]string{`{"€":1,"ID":1}`: "", `{"Price":1,"ID":1}`: "Price", `{"€":1,"User":{"ID":1}}`: "User"} {
		if got := PlanOf(reflect.TypeFor[tagged]()).Scan([]byte(text)); got.Unknown != unknown || got.MayDrop != (unknown != "") {
			t.Errorf("%s: got %+v, want the unknown field %q", text, got, unknown)
		}
	}
	if got, want := Describe(reflect.TypeFor[tagged](), true), `{"ID":1,"€":1}`; got != want {
		t.Errorf("the description is %s, want %s", got, want)
	}
}

func TestNullsAloneAreNoValue(t *testing.T) {
	plan := PlanOf(reflect.TypeFor[scanned]())
	for text, fits := range map[string]bool{
		`{"ID":null,"Tree":null}`:  false,
		`{"lines":null,"ID":null}`: false,
		`{"ID":null,"lines":{}}`:   true,
		`{"Tree":null}`:            true,
	} {
		if gap := plan.Scan([]byte(text)).Gap; (gap == "") != fits {
			t.Errorf("%s: got the gap %q", text, gap)
		}
	}
}

func TestEmptyObjectLacksFieldsBehindPointers(t *testing.T) {
	type loop *loop
	for of, want := range map[reflect.Type]string{
		reflect.TypeFor[userID]():     "ID",
		reflect.TypeFor[*userID]():    "ID",
		reflect.TypeFor[**userID]():   "ID",
		reflect.TypeFor[*ownStamps](): "",
		reflect.TypeFor[loop]():       "",
	} {
		if got := PlanOf(of).MissingInEmpty([]byte("{}")); got != want {
			t.Errorf("%v: got %q, want %q", of, got, want)
		}
	}
}

// A scan finds an unknown field exactly if encoding/json does.
func FuzzScan(f *testing.F) {
	for text := range scans {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if json.Unmarshal([]byte(text), new(scanned)) != nil {
			return
		}
		d := json.NewDecoder(strings.NewReader(text))
		d.DisallowUnknownFields()
		if err, got := d.Decode(new(scanned)), PlanOf(reflect.TypeFor[scanned]()).Scan([]byte(text)); got.MayDrop != (err != nil) {
			t.Errorf("the scan has found %+v, and encoding/json %v", got, err)
		}
	})
}
