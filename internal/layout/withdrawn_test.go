package layout

import (
	"fmt"
	"testing"
)

func TestATaskHubRemembersItsNewestWithdrawals(t *testing.T) {
	l := &Layout{Nodes: []Node{{Name: "n1"}}}
	for i := range maxWithdrawn + 1 {
		next, err := l.WithWithdrawn("shop", fmt.Sprint(i), true, i < 2)
		if err != nil || l.IsWithdrawn("shop", fmt.Sprint(i)) {
			t.Fatalf("the older layout has %v: %v", l.Withdrawn, err)
		}
		l = next
	}
	if l.IsWithdrawn("shop", "0") || !l.IsWithdrawn("shop", "1") || l.IsWithdrawn("other", "1") {
		t.Errorf("withdrawn are %v", l.Withdrawn)
	}
	if len(l.Moved["shop"]) != 1 || l.KeepsRuns("shop", "1") || !l.KeepsRuns("shop", "2") {
		t.Errorf("moved are %v", l.Moved)
	}
}

func TestAMovedReleaseIsForgottenFirst(t *testing.T) {
	l := &Layout{Nodes: []Node{{Name: "n1"}}}
	for i := range maxWithdrawn + 2 {
		var err error
		if l, err = l.WithWithdrawn("shop", fmt.Sprint(i), true, i == 5); err != nil {
			t.Fatal(err)
		}
	}
	if l.IsWithdrawn("shop", "5") || l.IsWithdrawn("shop", "0") || !l.KeepsRuns("shop", "1") {
		t.Errorf("withdrawn are %v", l.Withdrawn)
	}
}
