package meters

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/internal/jobs"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/leader"
	"github.com/reprise-run/reprise/schedule"
)

// These metrics are for autoscalers. Only the leader of a partition counts its work, so the sum of all nodes has
// each piece once.
var (
	workItems = prometheus.NewDesc("reprise_work_items", "Instances and attempts that wait for a node or worker, that run, or that only wait for a limit.", []string{"taskhub", "kind", "name", "state"}, nil)
	workWait  = prometheus.NewDesc("reprise_work_wait_seconds", "How long the oldest instance or attempt has waited for a node or worker.", []string{"taskhub", "kind", "name"}, nil)
)

// workloadTimeout is how long a scrape waits for busy leaders. Then it reports their last numbers.
const workloadTimeout = time.Second

func (ps *Parts) collectWork(ctx context.Context, to chan<- prometheus.Metric) {
	ctx, cancel := context.WithTimeout(ctx, workloadTimeout)
	defer cancel()
	sum := make(map[history.Work]leader.Workload)
	for _, l := range ps.Replicas.Leaders() {
		all, err := l.Workload(ctx)
		if err != nil && !errors.Is(err, api.ErrNotLeading) {
			ps.Log.Warn("could not count the work that waits", "error", err)
		}
		for work, w := range all {
			work.Name, work.Version = strings.ToValidUTF8(work.Name, "\uFFFD"), ""
			if work.Hub != jobs.Hub && (work.Kind != history.EntityWork || work.Name != schedule.EntityName) { // no worker runs these
				sum[work] = sum[work].Plus(w)
			}
		}
	}
	for work, w := range boundedWork(sum) {
		hub, kind := string(work.Hub), work.Kind.String()
		for state, count := range map[string]int64{"waiting": w.Waiting, "running": w.Running, "limited": w.Limited} {
			to <- prometheus.MustNewConstMetric(workItems, prometheus.GaugeValue, float64(count), hub, kind, work.Name, state)
		}
		to <- prometheus.MustNewConstMetric(workWait, prometheus.GaugeValue, w.Waited.Seconds(), hub, kind, work.Name)
	}
}

// boundedWork keeps the maxNames names with the most work. The others count as [otherNames] of their task hub, and
// after as many of these, of no task hub. That last series always exists, so that a query can tell no work from no data.
func boundedWork(all map[history.Work]leader.Workload) map[history.Work]leader.Workload {
	kept := make(map[history.Work]leader.Workload)
	for kind := range history.WorkKinds {
		kept[history.Work{Kind: kind, Name: otherNames}] = leader.Workload{}
	}
	size := func(w history.Work) int64 { return all[w].Waiting + all[w].Running + all[w].Limited }
	for i, work := range slices.SortedFunc(maps.Keys(all), func(a, b history.Work) int {
		return cmp.Or(cmp.Compare(size(b), size(a)), cmp.Compare(a.Hub, b.Hub), cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Name, b.Name))
	}) {
		key := work
		if i >= maxNames || key.Name == "" {
			key.Name = otherNames
		}
		if _, has := kept[key]; !has && len(kept) >= 2*maxNames {
			key.Hub = ""
		}
		kept[key] = kept[key].Plus(all[work])
	}
	return kept
}
