package gateway

import (
	"testing"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/workerconn"
)

func TestWhichLimitsAreDivided(t *testing.T) {
	type limit = history.ActivityLimit
	for name, c := range map[string]struct {
		perWorker, perCluster limit
		level                 int
		lends, onSide         bool
	}{
		"at once":                  {limit{AtOnce: 6}, limit{}, 8, true, true},
		"beside older nodes":       {limit{AtOnce: 6}, limit{}, 7, false, false},
		"too few at once":          {limit{AtOnce: 2}, limit{}, 8, true, false},
		"a small rate":             {limit{Count: 1, Per: time.Second}, limit{}, 8, false, false},
		"a small rate, and a few":  {limit{AtOnce: 6, Count: 1, Per: time.Second}, limit{}, 8, true, false},
		"a small rate, and many":   {limit{AtOnce: 40, Count: 1, Per: time.Second}, limit{}, 8, false, false},
		"per cluster":              {limit{}, limit{AtOnce: 6}, 8, true, true},
		"per worker, and in total": {limit{AtOnce: 6}, limit{AtOnce: 12}, 8, true, false},
	} {
		t.Run(name, func(t *testing.T) {
			g, o := leaseGateway(t), offerOf("w", "0.6")
			g.cfg.Nodes, g.cfg.FormatLevel = func() int { return 3 }, func() int { return c.level }
			o.Limits[history.ActivityWork], o.About.Sides = 48, []history.SideConnection{{ID: "s", Node: "n2"}}
			o.About.ActivityLimits = map[string]history.ActivityLimits{"a": {PerWorker: c.perWorker, PerCluster: c.perCluster}}
			stream, _ := workerconn.Pipe(t.Context())
			l := &link{conn: workerconn.New(t.Context(), stream), worker: history.Worker{Go: &o.About, Limits: o.Limits, Names: &o.Names}, room: newLinkRoom(o)}
			g.lend(l)
			o.About.Sides[0].Slots = l.lent["s"]
			all := ByNode(l.worker)
			if lends := len(all) == 2; lends != c.lends || lends && (all[1].Runs("a") != c.onSide || !all[1].Runs("b")) || !all[0].Runs("a") {
				t.Errorf("it has lent %v, and has the connections %+v", l.lent, all)
			}
		})
	}
}
