package admin

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/settings"
)

// describeLimits returns the limits of a task hub, by their flags.
func describeLimits(l history.HubLimits) string {
	all := strings.Fields(fmt.Sprintf("open-instances=%d starts-per-second=%d stored-bytes=%v concurrent-activities=%d",
		l.OpenInstances, l.StartsPerSecond, (*settings.ByteSize)(&l.StoredBytes), l.ConcurrentActivities))
	set := slices.DeleteFunc(all, func(limit string) bool { return strings.HasSuffix(limit, "=0") })
	return cmp.Or(strings.Join(set, " "), "-")
}
