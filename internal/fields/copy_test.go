package fields

import (
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"net/netip"
	"reflect"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/reprise-run/reprise/internal/testing/dose"
)

type (
	branching struct {
		Left, Right *branching
		Name        string `json:"<name>,omitempty"`
	}
	inner struct{ A, Hidden int }
	outer struct {
		inner
		sync.Mutex
		Hidden  string
		Cache   map[string]int `json:"-"`
		private int
	}
	taggedInner struct {
		inner `json:"in"`
	}
	Exported     struct{ B []int }
	embedsShared struct{ *Exported }
	// oddIsZero is omitted although it has a value.
	oddIsZero int
	octet     uint8
	// word has methods that refuse some texts, and change others.
	word string
)

func (n oddIsZero) IsZero() bool { return n%2 == 1 }

func (w word) MarshalText() ([]byte, error) {
	return []byte(strings.ToLower(string(w))), new(word).UnmarshalText([]byte(w))
}

func (w *word) UnmarshalText(text []byte) error {
	if *w = word(strings.TrimSpace(string(text))); strings.Contains(string(*w), " ") {
		return errors.New("several words")
	}
	return nil
}

// samples has values for each leaf of a generated type. Many do not survive JSON.
var samples = func() [][]any {
	now, zero, cycle, twice := time.Now(), time.Time{}.In(time.FixedZone("x", 3600)), &branching{}, &branching{Name: "twice"}
	cycle.Left = cycle
	return [][]any{
		{true}, {7, math.MinInt64}, {uint64(math.MaxUint64)}, {oddIsZero(1), oddIsZero(2)},
		{0.1, 1e21, -1.2345678901234567e-7, math.NaN(), math.Inf(1), math.Copysign(0, -1)}, {float32(0.1)},
		{"text", "null", "<\"\x00\u2028ü>", "\ufffd", "\xff", strings.Repeat("<", 200)},
		{word("plain"), word("null"), word("Upper"), word(" padded"), word("two words"), word("\xff")},
		{map[word]bool{"plain": true}, map[word]bool{" padded": true}, map[word]bool{"two words": true}},
		{[]byte{}, []byte{0, 255}}, {[]octet{1}}, {[3]byte{255, 255, 255}},
		{
			now, now.UTC(), zero, now.In(time.FixedZone("y", -5*3600-1800)), now.In(time.FixedZone("z", 61)), now.In(time.FixedZone("w", 0)),
			now.In(time.FixedZone("v", 24*3600)), now.AddDate(9000, 0, 0), now.AddDate(-3000, 0, 0),
		},
		{json.Number("1.0"), json.Number("x")}, {json.RawMessage(" 1")}, {netip.IPv6Loopback()}, {map[float64]int{}}, {map[int8]bool{-1: true}},
		{branching{Left: twice, Right: twice}, *cycle},
		{&outer{inner: inner{A: 1}, Hidden: "h", Cache: map[string]int{"a": 1}}, &outer{inner: inner{Hidden: 1}}, &outer{private: 1}},
		{taggedInner{inner{A: 1}}}, {embedsShared{&Exported{}}},
		{
			[]any{nil, true, "a", 0.1, 1e21, 123456789012345680.0, map[string]any{"a": []any{}}},
			[]any{1}, []any{json.Number("1")}, []any{[]any(nil)}, []any{map[string]any{"\xff": 1.0}}, []any{now}, []any{&branching{}},
		},
	}
}()

func anyType(r *rand.Rand, depth int) reflect.Type {
	switch kind := r.IntN(8); {
	case depth == 0 || kind == 0:
		return reflect.TypeOf(samples[r.IntN(len(samples))][0])
	case kind == 1:
		return reflect.PointerTo(anyType(r, depth-1))
	case kind == 2:
		return reflect.SliceOf(anyType(r, depth-1))
	case kind == 3:
		return reflect.MapOf(reflect.TypeFor[string](), anyType(r, depth-1))
	case kind == 4:
		return reflect.ArrayOf(r.IntN(3), anyType(r, depth-1))
	}
	var all []reflect.StructField
	for i := range 1 + r.IntN(2) {
		tag := []string{"", "-", "f0", ",omitempty", ",omitzero", ",string", ",omitempty,omitzero"}[r.IntN(7)]
		all = append(all, reflect.StructField{Name: fmt.Sprint("F", i), Type: anyType(r, depth-1), Tag: reflect.StructTag(fmt.Sprintf("json:%q", tag))})
	}
	return reflect.StructOf(all)
}

func fillAny(r *rand.Rand, v reflect.Value) {
	if r.IntN(5) == 0 {
		return
	}
	for _, values := range samples {
		if reflect.TypeOf(values[0]) == v.Type() {
			v.Set(reflect.ValueOf(values[r.IntN(len(values))]))
			return
		}
	}
	switch v.Kind() {
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fillAny(r, v.Elem())
	case reflect.Map:
		v.Set(reflect.MakeMap(v.Type()))
		for range r.IntN(3) {
			entry := reflect.New(v.Type().Elem()).Elem()
			fillAny(r, entry)
			v.SetMapIndex(reflect.ValueOf([]string{"", "a", "A", "<ü>", "b", "c", "\xff"}[r.IntN(7)]), entry)
		}
	case reflect.Struct:
		for i := range v.NumField() {
			fillAny(r, v.Field(i))
		}
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), r.IntN(3), 3))
		fallthrough
	case reflect.Array:
		for i := range v.Len() {
			fillAny(r, v.Index(i))
		}
	}
}

// trip does what Copy stands for.
func trip(p *Plan, from any) (to any, data []byte, err error) {
	into := reflect.New(p.t)
	if data, err = json.Marshal(reflect.ValueOf(from).Elem().Interface()); err != nil {
		return nil, nil, err
	}
	if err = p.Lost(reflect.ValueOf(from).Elem(), true); err == nil {
		err = json.Unmarshal(data, into.Interface())
	}
	p.MakeExact(into.Elem(), data)
	return into.Interface(), data, err
}

// addresses notes what a value could change. It reports whether all of that is new.
func addresses(v reflect.Value, seen map[uintptr]bool) (unshared bool) {
	unshared = true
	if k := v.Kind(); k == reflect.Map && !v.IsNil() || (k == reflect.Pointer && !v.IsNil() || k == reflect.Slice && v.Cap() > 0) && v.Type().Elem().Size() > 0 {
		unshared, seen[v.Pointer()] = !seen[v.Pointer()], true
	}
	switch v.Kind() {
	case reflect.Pointer, reflect.Interface:
		return addresses(v.Elem(), seen) && unshared
	case reflect.Struct:
		for i := 0; i < v.NumField() && v.Type() != reflect.TypeFor[time.Time](); i++ {
			unshared = addresses(v.Field(i), seen) && unshared
		}
	case reflect.Map, reflect.Slice, reflect.Array:
		for _, part := range v.Seq2() {
			unshared = addresses(part, seen) && unshared
		}
	}
	return unshared
}

// A reprise.Blob is such a type.
func TestCopyOfATextThatChecksItself(t *testing.T) {
	type state struct{ Files map[word][]word }
	from := &state{map[word][]word{"a": {"b", ""}}}
	if got := PlanOf(reflect.TypeFor[state]()).Copy(from, math.MaxInt); !reflect.DeepEqual(got, from) {
		t.Errorf("the copy is %v", got)
	}
}

func TestCopyIsATripThroughJSON(t *testing.T) {
	seed, rounds, copies := dose.Seed(1), dose.Of(4000, 40_000), 0
	r := rand.New(rand.NewPCG(seed, 0))
	for range rounds {
		from := reflect.New(anyType(r, r.IntN(4)))
		fillAny(r, from.Elem())
		p := PlanOf(from.Type().Elem())
		got := p.Copy(from.Interface(), math.MaxInt)
		if got == nil || p.Problem() != nil {
			continue
		}
		copies++
		want, data, err := trip(p, from.Interface())
		fail := func(what string) { t.Fatalf("seed %d: %s: %v, %s, %v\ncopy: %#v", seed, what, p.t, data, err, got) }
		if err != nil || !reflect.DeepEqual(got, want) {
			fail("the trip has another outcome")
		}
		if p.Copy(from.Interface(), len(data)-1) != nil {
			fail("the size is underestimated")
		}
		if later, _, err := trip(p, got); err != nil || !reflect.DeepEqual(later, want) {
			fail("the copy does not survive a trip")
		}
		again, seen := p.CopyAgain(got), make(map[uintptr]bool)
		if !reflect.DeepEqual(again, want) {
			fail("the second copy differs")
		}
		if !addresses(reflect.ValueOf(got), seen) || !addresses(reflect.ValueOf(again), seen) {
			fail("the copies share memory")
		}
		original := make(map[uintptr]bool)
		for address := range seen {
			original[address] = false
		}
		if !strings.Contains(p.t.String(), `json:\"-\"`) { // such a field may hold a cycle
			addresses(from, original)
		}
		for address := range seen {
			if original[address] {
				fail("a copy shares memory with the original")
			}
		}
	}
	if copies < rounds/2 {
		t.Errorf("only %d of %d values were copied", copies, rounds)
	}
}
