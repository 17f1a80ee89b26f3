package fields

import (
	"encoding/json"
	"fmt"
	"math"
	"math/big"
	"math/rand/v2"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise/internal/testing/dose"
)

// releases generates a type as two releases have it, and values of the newer one.
type releases struct {
	*rand.Rand
	names int
	added bool // the newer type has a field that the older lacks
	// In two cases, JSON does not show whether a value is zero. quiet allows values that only look like zero, such as a
	// pointer to 0. loud allows types whose zero looks like data, such as an array.
	quiet, loud bool
}

// leaves are the values without fields. None is zero.
var leaves = []any{
	true, 7, -0.25, "text", uint64(math.MaxUint64), int64(1<<53 + 1), []byte{0}, time.Unix(1e9, 0).UTC(),
	netip.IPv6Loopback(), new(big.Int).Lsh(big.NewInt(1), 100), map[string]struct{}{"alice": {}}, map[int]struct{}{0: {}},
}

func (g *releases) types(depth int) (older, newer reflect.Type) {
	kind := g.IntN(8)
	if depth == 0 || kind < 2 {
		leaf := reflect.TypeOf(leaves[g.IntN(len(leaves))])
		return leaf, leaf
	}
	if kind < 4 {
		return g.structs(depth - 1)
	}
	switch older, newer = g.types(depth - 1); {
	case kind == 4 && newer.Kind() != reflect.Pointer:
		return reflect.PointerTo(older), reflect.PointerTo(newer)
	case kind == 5:
		return reflect.MapOf(reflect.TypeFor[string](), older), reflect.MapOf(reflect.TypeFor[string](), newer)
	case kind == 6 && g.loud:
		return reflect.ArrayOf(2, older), reflect.ArrayOf(2, newer)
	}
	return reflect.SliceOf(older), reflect.SliceOf(newer)
}

func (g *releases) structs(depth int) (older, newer reflect.Type) {
	var olders, newers []reflect.StructField
	for i := range 1 + g.IntN(3) {
		g.names++
		o := reflect.StructField{Name: fmt.Sprint("Field", g.names), Anonymous: depth > 0 && g.IntN(6) == 0}
		n := o
		if o.Anonymous {
			o.Type, n.Type = g.structs(depth - 1)
		} else {
			o.Type, n.Type = g.types(depth)
			quoted := g.loud && n.Type.Kind() <= reflect.Float64 && g.IntN(2) == 0
			// A struct that omits all fields looks like a member of a set.
			o.Tag, n.Tag = g.tag(o.Name, quoted, true), g.tag(n.Name, quoted, i > 0 || g.loud)
		}
		if newers = append(newers, n); g.IntN(4) == 0 {
			g.added = true
		} else {
			olders = append(olders, o)
		}
	}
	return reflect.StructOf(olders), reflect.StructOf(newers)
}

func (g *releases) tag(name string, quoted, mayOmit bool) reflect.StructTag {
	tag := []string{"", name, strings.ToLower(name)}[g.IntN(3)]
	if mayOmit {
		tag += []string{"", ",omitempty", ",omitzero"}[g.IntN(3)]
	}
	if quoted {
		tag += ",string"
	}
	return reflect.StructTag(fmt.Sprintf("json:%q", tag))
}

// fill sets a value. It may leave it zero, unless needed is set.
func (g *releases) fill(v reflect.Value, needed bool) {
	if !needed && g.IntN(3) == 0 {
		return
	}
	if i := slices.IndexFunc(leaves, func(leaf any) bool { return reflect.TypeOf(leaf) == v.Type() }); i >= 0 {
		v.Set(reflect.ValueOf(leaves[i]))
		return
	}
	switch v.Kind() {
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		g.fill(v.Elem(), !g.quiet || v.Type() == reflect.TypeFor[*time.Time]()) // omitzero would omit it in any release
	case reflect.Map:
		entry := reflect.New(v.Type().Elem()).Elem()
		g.fill(entry, !g.quiet)
		v.Set(reflect.MakeMap(v.Type()))
		v.SetMapIndex(reflect.ValueOf("key"), entry)
	case reflect.Struct:
		for i := range v.NumField() {
			g.fill(v.Field(i), needed && i == 0)
		}
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1+g.IntN(2), 2))
		fallthrough
	default:
		for i := range v.Len() {
			g.fill(v.Index(i), needed && v.Kind() == reflect.Array)
		}
	}
}

// recode encodes a value, and decodes it as another type.
func recode(t *testing.T, v any, as reflect.Type) (_ any, payload []byte) {
	t.Helper()
	into := reflect.New(as)
	payload, err := json.Marshal(v)
	if err == nil {
		err = json.Unmarshal(payload, into.Interface())
	}
	if err != nil {
		t.Fatal(err)
	}
	return into.Elem().Interface(), payload
}

// A value is lost if the newer release gets another one back from the older. That opinion needs no rule for empty values.
func TestAnswersAgreeWithARealRoundTrip(t *testing.T) {
	seed, types, losses := dose.Seed(1), dose.Hunt(dose.Of(500, 3000), 30000), 0
	const values = 4
	for i := range types {
		g := &releases{Rand: rand.New(rand.NewPCG(seed, uint64(i))), quiet: i&1 != 0, loud: i&2 != 0}
		older, newer := g.structs(3)
		own := Read(Describe(older, true))
		if fit, field := own.Takes(Read(Describe(newer, true))); g.added && fit != Drops || !g.added && fit != Keeps {
			t.Fatalf("seed %d: %v\ntakes %v\nwith fit %d at %q", seed, older, newer, fit, field)
		}
		for range values {
			v := reflect.New(newer).Elem()
			g.fill(v, true)
			sent, _ := recode(t, v.Interface(), newer)
			seen, payload := recode(t, sent, older)
			back, again := recode(t, seen, newer)
			lost := !reflect.DeepEqual(sent, back)
			if lost {
				losses++
			}
			trip, d := RoundTrip{Before: Read(payload).json, After: Read(again).json}, Declare(older, false)
			finds := func(rule Rule, d *Declared) bool { _, found := trip.Loss(rule, d); return found }
			refuses := finds(NonEmpty, d)
			whole := PlanOf(newer).Scan(payload)
			fit, _ := own.Takes(Read(payload))
			for problem, occurs := range map[string]bool{
				"a value does not fit its own type": whole != Findings{MayDrop: whole.MayDrop},
				"the code misses a loss":            lost && !g.quiet && !(refuses && finds(NonEmpty, nil)),
				"an older release misses a loss":    lost && !(finds(NonNull, d) && finds(NonNull, nil)),
				"the code refuses what it keeps":    refuses && !lost && !g.loud,
				"code with all fields refuses":      !g.added && (refuses || finds(NonNull, d)),
				"the node and the code disagree":    refuses != (fit == Drops) || fit == Refuses,
				"a replay and a first run disagree": refuses != finds(OnReplay, d) && !(refuses && g.loud), // it may overlook an array
			} {
				if occurs {
					t.Errorf("seed %d: %s\nolder %v\nnewer %v\nsent %s\nkept %s", seed, problem, older, newer, payload, again)
				}
			}
			if t.Failed() {
				return
			}
		}
	}
	if all := types * values; losses < all/5 || losses > all*4/5 {
		t.Errorf("%d of %d values are lost, so one of the answers is hardly tested", losses, all)
	}
}
