package snapshot

import (
	"encoding/json"
	"math/big"
	"net/netip"
	"sync"
	"testing"
	"time"
)

type currency struct{ digits int }

var euro = &currency{2}

func (c *currency) MarshalJSON() ([]byte, error) { return json.Marshal(c == euro) }

type lines struct{ Items []string }

type cache struct{ sync.Mutex }

type bill struct {
	*lines
	Due      *int
	Taxes    map[string][]int
	Sum      big.Int
	Share    *big.Rat
	Any      any
	Pair     [2]*int
	At       *time.Time
	From     netip.Addr
	Currency *currency
	None     []int
	Empty    []int
	Self     *bill `json:"-"`
	secret   []int
	cache    *cache
}

func TestLaterChangesDoNotCount(t *testing.T) {
	text := func(b *bill) string {
		data, err := json.Marshal(b)
		if err != nil {
			t.Fatal(err)
		}
		return string(data)
	}
	for _, onlyJSON := range []bool{true, false} {
		extra := map[string]any{"id": int64(1<<60 + 1)}
		b := &bill{
			lines: &lines{[]string{"lamp"}}, Due: new(100), Taxes: map[string][]int{"vat": {19}}, Share: big.NewRat(1, 3), Any: []any{extra},
			Pair: [2]*int{new(1)}, At: new(time.Unix(1, 0)), From: netip.MustParseAddr("127.0.0.1"), Currency: euro, Empty: []int{},
			secret: []int{1}, cache: &cache{},
		}
		b.Self = b
		b.Sum.SetInt64(100)
		want, s := text(b), Take(&Shared{}, b, onlyJSON)
		b.Items[0], *b.Due, b.Taxes["vat"][0], extra["id"], *b.Pair[0], *b.At, b.secret[0] = "", 0, 0, 0, 0, time.Time{}, 0
		b.Sum.SetInt64(7)
		b.Share.SetInt64(7)
		got := s.Value()
		if text(got) != want {
			t.Errorf("got  %s\nwant %s", text(got), want)
		}
		if copied := got.Self == got && got.secret[0] == 1; copied == onlyJSON || got.cache != b.cache {
			t.Errorf("only for JSON: %v; the hidden fields are those of %+v", onlyJSON, got)
		}
	}
}

func TestCyclesEnd(t *testing.T) {
	list, table := make([]any, 2), map[string]any{"n": 1}
	list[0], list[1], table["self"] = list, table, table
	s := Take(&Shared{}, list, true)
	table["n"] = 2
	if got := s.Value()[0].([]any)[1].(map[string]any)["self"].(map[string]any)["n"]; got != 1 {
		t.Errorf("got %v, want 1", got)
	}
}

func TestSnapshotsShareALargePartUntilItChanges(t *testing.T) {
	type page struct {
		Number   int
		Document []byte
	}
	var shared Shared
	document := make([]byte, minPartBytes)
	take := func(n int) *byte { return &Take(&shared, &page{n, document}, true).Value().Document[0] }
	first, second := take(1), take(2)
	document[0] = 1
	if third := take(3); first != second || *first != 0 || *third != 1 {
		t.Errorf("got %d at %p, %d at %p, and %d", *first, first, *second, second, *third)
	}
}
