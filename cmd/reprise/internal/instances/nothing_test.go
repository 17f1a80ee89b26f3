package instances

import (
	"slices"
	"testing"
)

func TestNearestNames(t *testing.T) {
	names := map[string]int64{"order.fulfil": 1, "order.refund": 1, "Order.Fulfil": 1, "invoice": 1, "a": 1}
	for name, want := range map[string][]string{
		"order.fulfill": {"Order.Fulfil", "order.fulfil"},
		"order.refnud":  {"order.refund"},
		"fulfil":        {"Order.Fulfil", "order.fulfil"},
		"invocie":       {"invoice"},
		"shipment":      nil,
	} {
		if got := nearest(name, names); !slices.Equal(got, want) {
			t.Errorf("near %q: %q, want %q", name, got, want)
		}
	}
	for _, c := range []struct {
		a, b string
		want int
	}{{"", "", 0}, {"", "abc", 3}, {"abc", "", 3}, {"kitten", "sitting", 3}, {"abc", "acb", 2}} {
		if got := editDistance(c.a, c.b); got != c.want {
			t.Errorf("from %q to %q: %d, want %d", c.a, c.b, got, c.want)
		}
	}
}
