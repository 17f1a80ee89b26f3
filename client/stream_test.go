package client

import (
	"testing"
	"testing/synctest"
)

func TestNodeWithoutStreamsGetsEachCallOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		old := &fakeNode{start: works}
		c := connect(t, []*fakeNode{old})
		for range 3 * streamAfter {
			if _, err := c.Start(t.Context(), "o", nil); err != nil {
				t.Fatal(err)
			}
			synctest.Wait()
		}
		if got := len(old.calls()); got != 3*streamAfter {
			t.Errorf("the node got %d calls, want %d", got, 3*streamAfter)
		}
	})
}
