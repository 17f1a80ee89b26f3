package authoring_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"reflect"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/envelope"
)

type depot struct {
	Stock   map[string]int
	Alias   map[string]int `json:",omitempty"`
	Log     []string       `json:",omitempty"`
	Seen    time.Time
	Price   float64
	Extra   any
	Scratch int `json:"-"`
	secret  int
}

// depotOperations leave states that JSON changes or refuses. kept stands for a global variable of the user.
var depotOperations = map[string]func(d *depot, kept *map[string]int) error{
	"read":  func(*depot, *map[string]int) error { return nil },
	"add":   func(d *depot, _ *map[string]int) error { d.Stock["a"]++; return nil },
	"alias": func(d *depot, _ *map[string]int) error { d.Alias = d.Stock; return nil },
	"log":   func(d *depot, _ *map[string]int) error { d.Log = append(d.Log, "x"); return nil },
	"empty": func(d *depot, _ *map[string]int) error { d.Log = []string{}; return nil },
	"time": func(d *depot, _ *map[string]int) error {
		d.Seen = d.Seen.Add(time.Hour).In(time.FixedZone("CET", 3600))
		return nil
	},
	"int":        func(d *depot, _ *map[string]int) error { d.Extra = 1; return nil },
	"long":       func(d *depot, _ *map[string]int) error { d.Extra = int64(math.MaxInt64); return nil },
	"list":       func(d *depot, _ *map[string]int) error { d.Extra = []any{"a"}; return nil },
	"scratch":    func(d *depot, _ *map[string]int) error { d.Scratch++; return nil },
	"keep":       func(d *depot, kept *map[string]int) error { d.Stock["k"]++; *kept = d.Stock; return nil },
	"touch-kept": func(_ *depot, kept *map[string]int) error { (*kept)["late"]++; return nil },
	"fail":       func(d *depot, _ *map[string]int) error { d.Stock["a"] = -1; return errors.New("no") },
	"panic":      func(d *depot, _ *map[string]int) error { d.Stock["a"] = -1; panic("no") },
	"nan":        func(d *depot, _ *map[string]int) error { d.Stock["a"], d.Price = -1, math.NaN(); return nil },
	"bad-text":   func(d *depot, _ *map[string]int) error { d.Stock["\xff"] = 1; return nil },
	"secret":     func(d *depot, _ *map[string]int) error { d.secret = 1; return nil },
}

// depotCode returns the code of the entity. look gets what each operation sees.
func depotCode(c reprise.Codec, look func(*depot)) *reprise.EntityCode {
	r, e, kept := reprise.NewRegistry(reprise.WithCodec(c)), reprise.NewEntity[depot]("depot"), map[string]int{}
	for name, change := range depotOperations {
		reprise.Bind(r, reprise.NewOperation[reprise.None, int](e, name), func(_ *reprise.EntityContext, d *depot, _ reprise.None) (int, error) {
			look(d)
			return 0, change(d, &kept)
		})
	}
	reprise.Bind(r, reprise.NewOperation[int, int](e, "grow"), func(_ *reprise.EntityContext, d *depot, size int) (int, error) {
		d.Log = append(d.Log, strings.Repeat("<", size))
		return 0, nil
	})
	code, _ := r.Entity("depot")
	return code
}

func fullDepot(items int) history.Payload {
	d := depot{Stock: make(map[string]int)}
	for i := range items {
		d.Stock[fmt.Sprint("item-", i)] = i
	}
	data, _ := json.Marshal(d)
	return data
}

func withKey(t *testing.T) *envelope.Codec {
	keys, err := envelope.Parse("encrypt " + envelope.NewKey())
	if err != nil {
		t.Fatal(err)
	}
	return &envelope.Codec{Keys: keys, Plain: reprise.JSON}
}

// The second opinion decodes and encodes the state for each operation.
func TestOperationsSeeWhatDecodingWouldGive(t *testing.T) {
	names := slices.Sorted(maps.Keys(depotOperations))
	for seed := range uint64(20) {
		r, codec := rand.New(rand.NewPCG(seed, 0)), []reprise.Codec{reprise.JSON, withKey(t)}[seed%2]
		stored := fullDepot(200)
		if seed%4 > 1 { // no encoding has an empty list here
			stored = append([]byte(`{"Log":[],`), stored[1:]...)
		}
		model, kept, done := stored, map[string]int{}, []string{}
		decode := func(p history.Payload) *depot {
			d, err := reprise.DecodePayload[depot](codec, "state", p)
			if err != nil {
				t.Fatal(err)
			}
			return &d
		}
		code := depotCode(codec, func(d *depot) {
			if !reflect.DeepEqual(d, decode(model)) {
				t.Errorf("seed %d: the last of %v sees another state", seed, done)
			}
		})
		for range 10 {
			run, modelBefore := code.Begin(reprise.EntityInfo{Entity: "@depot@a"}, stored), model
			var failed []bool
			for range 1 + r.IntN(6) {
				name := names[r.IntN(len(names))]
				done = append(done, name)
				doAlone(run, name, "")
				d, fails := decode(model), name == "fail" || name == "panic"
				if !fails {
					_ = depotOperations[name](d, &kept) // the others succeed
					next, err := reprise.EncodePayload(codec, "state", *d)
					if fails = err != nil; !fails && !reflect.DeepEqual(d, decode(model)) && !reflect.DeepEqual(decode(next), decode(model)) {
						model = next
					}
				}
				failed = append(failed, fails)
			}
			batch := run.Batch()
			if !slices.EqualFunc(batch.Results, failed, func(r history.OperationResult, fails bool) bool { return fails == (r.Failure != nil) }) {
				t.Fatalf("seed %d: the last of %v have the results %+v; want failures at %v", seed, done, batch.Results, failed)
			}
			if !reflect.DeepEqual(decode(batch.State), decode(model)) {
				t.Fatalf("seed %d: %v store another state", seed, done)
			}
			if r.IntN(4) == 0 { // the run is not recorded
				model = modelBefore
			} else {
				stored = batch.State
			}
		}
	}
}

func TestOnlyOperationsThatChangeTheStateSaySo(t *testing.T) {
	for _, codec := range []reprise.Codec{reprise.JSON, withKey(t)} {
		run := depotCode(codec, func(*depot) {}).Begin(reprise.EntityInfo{Entity: "@depot@a"}, fullDepot(3))
		for _, name := range []string{"read", "add", "read", "scratch", "empty", "log"} {
			doAlone(run, name, "")
		}
		for i, r := range run.Batch().Results {
			if want := i == 1 || i == 5; r.Changed != want || r.ReadOnly == want {
				t.Errorf("%T: operation %d: %+v", codec, i, r)
			}
		}
	}
}

func TestTheOperationThatMakesTheStateTooLargeFails(t *testing.T) {
	const third = history.MaxStateBytes / len(`\u003c`) / 3
	run := depotCode(reprise.JSON, func(*depot) {}).Begin(reprise.EntityInfo{Entity: "@depot@a"}, fullDepot(3))
	for _, size := range []int{2 * third, 2 * third, 1} {
		doAlone(run, "grow", fmt.Sprint(size))
	}
	b := run.Batch()
	if len(b.Results) != 3 || b.Results[0].Failure != nil || b.Results[2].Failure != nil || !strings.Contains(fmt.Sprint(b.Results[1].Failure), "too large") {
		t.Errorf("results: %+v", b.Results)
	}
}

// allocated returns the bytes that f allocates.
func allocated(f func()) int {
	defer debug.SetGCPercent(debug.SetGCPercent(-1)) // a collection empties what is remembered
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	f()
	runtime.ReadMemStats(&after)
	return int(after.TotalAlloc - before.TotalAlloc)
}

func TestLargeStateIsDecodedOnceAndEncodedOnceARun(t *testing.T) {
	const size, runs, operations = 1 << 20, 5, 20
	code := depotCode(reprise.JSON, func(*depot) {})
	state := history.Payload(`{"Stock":{},"Log":["` + strings.Repeat("x", size) + `"]}`)
	var texts []string
	looking := depotCode(reprise.JSON, func(d *depot) { texts = append(texts, d.Log[0]) })
	do := func(code *reprise.EntityCode) {
		for range runs {
			run := code.Begin(reprise.EntityInfo{Entity: "@depot@a", Fit: history.FitFully}, state)
			for range operations {
				doAlone(run, "add", "")
			}
			state = run.Batch().State
		}
	}
	if got := allocated(func() { do(code) }); got > 6*runs*size { // the buffer of the encoder, the payload, and its copy
		t.Errorf("%d operations allocate %d times the state", runs*operations, got/size)
	}
	allocated(func() { do(looking) })
	if slices.ContainsFunc(texts, func(s string) bool { return reflect.ValueOf(s).Pointer() != reflect.ValueOf(texts[0]).Pointer() }) {
		t.Error("the text was decoded again")
	}
}
