package slots

import (
	"strconv"
	"testing"

	"github.com/reprise-run/reprise/history"
)

func TestManyActivitiesLeaveSlotsOnlyIfOtherTaskHubsCanCome(t *testing.T) {
	const capacity = 128
	for hub, want := range map[history.TaskHub]int{"shop": 123, "": capacity} {
		var table Table
		for name := range capacity {
			for u := (User{hub, strconv.Itoa(name)}); table.Admits(u, capacity); {
				table.Take(u, capacity)
			}
		}
		if table.used != want {
			t.Errorf("task hub %q got %d slots, want %d", hub, table.used, want)
		}
	}
}
