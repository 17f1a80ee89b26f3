package leader_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/leader"
)

func TestGroupsOfATagAreBounded(t *testing.T) {
	for _, c := range []struct {
		groups, bytes int
		says          string
	}{{10_000, 40, ""}, {10_001, 1, "more than 10000 groups"}, {200, 16_000, "more than 2 MiB"}} {
		groups := map[string]int64{}
		for i := range c.groups {
			groups[fmt.Sprintf("k=%0*d", c.bytes, i)] = 1
		}
		err := leader.BoundGroups(groups, history.GroupByTag("k"))
		if errors.Is(err, api.ErrInvalid) != (c.says != "") || !strings.Contains(fmt.Sprint(err), c.says) {
			t.Errorf("%d values of %d bytes: got %v, want %q", c.groups, c.bytes, err, c.says)
		}
	}
}
