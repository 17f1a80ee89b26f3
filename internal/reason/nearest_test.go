package reason

import (
	"slices"
	"testing"
)

func TestNearestNames(t *testing.T) {
	names := []string{"order.fulfil", "order.refund", "Order.Fulfil", "invoice", "a"}
	for name, want := range map[string][]string{
		"order.fulfill": {"Order.Fulfil", "order.fulfil"},
		"order.refnud":  {"order.refund"},
		"fulfil":        {"Order.Fulfil", "order.fulfil"},
		"invocie":       {"invoice"},
		"shipment":      nil,
	} {
		if got := Nearest(name, names); !slices.Equal(got, want) {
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
