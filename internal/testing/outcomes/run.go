//go:build long

package outcomes

import (
	"context"
	"database/sql"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/oldrules"
	"github.com/reprise-run/reprise/internal/testing/valuewatch"
	"github.com/reprise-run/reprise/outbox"
)

const (
	// stagger is the time between the starts of two programs.
	stagger = 70 * time.Millisecond
	// patience is the time in which a call must end, and an ordinary program.
	patience = 8 * time.Minute
)

// Result is the verdict on a case.
type Result struct {
	// Problems begins with those of the smallest programs.
	Problems []Problem
	// Met has the features that each program has met.
	Met [][]Feature
	// Rewinds has the tally of each program.
	Rewinds []Tally
	// Values says what the nodes have done with large values, and Ambushes how often one has crashed before an entry.
	Values   valuewatch.Counts
	Ambushes int
}

// trial is one run of a case. It is safe for concurrent use.
type trial struct {
	*world
	client      *client.Client
	codec       reprise.Codec
	db          *sql.DB
	box         *outbox.Outbox
	relayDies   chan struct{}
	orders      map[string]*order // by name; it does not change
	blows       blows
	canary      bool
	twoReleases bool
	releases    sync.Map                  // that have taken a step, by execution
	rules       sync.Map                  // whether they were the old ones at that step, by firstTurn
	upgraded    atomic.Pointer[time.Time] // since then, no process begins runs under the old rules
	patience    time.Duration

	beforeRestore sync.WaitGroup // the programs that still send to the first cluster
	restored      chan struct{}  // is closed when the second one runs
	refused       []outbox.Row   // by the first one; it is set before that
}

// Run runs a case in a synctest bubble of its own. Nodes and workers write to log.
func Run(t *testing.T, c Case, log *slog.Logger) (result Result) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		r := &trial{world: &world{t: t, ctx: ctx, with: c.With}, orders: map[string]*order{}, patience: c.patience(), restored: make(chan struct{})}
		r.telemetry = &telemetry{t: t}
		r.log = r.values.Logger(r.telemetry.watch(log))
		r.values.At = r.atValue
		r.values.Damaged = func(path string) { t.Errorf("a node has missed a value in %s", path) }
		r.code, r.codec = r.registry, reprise.JSON
		if c.has(CodecFails) || c.has(CodecOutage) {
			r.codec = codec{r}
		}
		var orders []*order
		for i, p := range c.Programs {
			orders = append(orders, newOrder(r, p))
			r.orders[orders[i].name] = orders[i]
		}
		defer r.close()
		defer cancel()
		r.prepare(c)
		r.ambushes.armed.Store(c.has(Ambush) && !c.has(Invoices)) // a restored cluster begins with one disk
		var running sync.WaitGroup
		if c.has(Invoices) {
			r.beforeRestore.Add(len(orders))
			running.Go(r.loseAndRestore)
		}
		for _, o := range orders {
			running.Go(o.run)
		}
		if c.has(Upgrade) {
			r.spawn(r.upgrade)
		}
		if c.beginsBadly() {
			time.Sleep(programsPerCase*stagger + lag)
			r.deploy(release2, r.codeHosts()...)
		}
		running.Wait()
		r.checkMetrics()
		result.Values, result.Ambushes = r.values.Counts(), int(r.ambushes.done.Load())
		for _, o := range orders {
			o.addTo(&result)
		}
	})
	slices.SortStableFunc(result.Problems, func(a, b Problem) int { return len(a.features) - len(b.features) })
	return result
}

// prepare starts the cluster, the client and the database.
func (r *trial) prepare(c Case) {
	must := func(err error) {
		if err != nil {
			r.t.Fatal(err)
		}
	}
	if c.beginsBadly() {
		r.open(badRelease)
	} else if r.open(release1); c.has(Award) {
		r.deploy(release2, r.codeHosts()[0])
	}
	var err error
	r.client, err = r.connect(&process{alive: r.ctx})
	must(err)
	r.t.Cleanup(func() { must(r.client.Close()) })
	for { // so that no leader moves without a fate
		d, err := r.client.Cluster(r.ctx)
		if must(err); !slices.ContainsFunc(d.Partitions, func(p client.Partition) bool { return p.Leader == "" || p.Leader != p.Preferred }) {
			break
		}
		time.Sleep(raftPace / 2)
	}
	if r.canary = slices.Contains(c.With, Canary) && r.workers != nil && !c.beginsBadly(); r.canary {
		must(r.client.SetCanary(r.ctx, history.Canary{Release: string(release2), Percent: 50}))
		r.deploy(release2, r.workers[0])
	}
	r.twoReleases = r.canary || c.beginsBadly() || c.has(Award)
	if c.has(Session) {
		must(r.client.SetTaskHub(r.ctx, r.client.TaskHubName(), &history.HubSettings{Retain: history.Retention{Entities: entityStay}}))
	}
	if c.has(Dues) {
		must(r.client.SetTaskHub(r.ctx, r.client.TaskHubName(), &history.HubSettings{Retain: history.Retention{Completed: runStay, Canceled: runStay, Terminated: runStay}}))
	}
	if c.has(Queued) {
		for _, q := range queues {
			must(r.client.Queues().Declare(r.ctx, q.Name(), q.Limits()))
		}
	}
	if c.has(Debit) || c.has(ByOutbox) {
		r.db, err = openDatabase()
		must(err)
		r.t.Cleanup(func() { must(r.db.Close()) })
		r.box, err = outbox.New(r.db, outbox.SQLite, r.client.UsingCodec(r.codec), outbox.WithLogger(r.log))
		must(err)
		must(r.box.CreateTables(r.ctx))
	}
	if c.has(ByOutbox) {
		r.relayDies = make(chan struct{}, 1)
		r.spawn(r.relay)
	}
}

// code is the user's code in one process.
type code struct {
	trial   *trial
	process *process
}

func (r *trial) registry(p *process) *reprise.Registry {
	opts := []reprise.RegistryOption{reprise.WithCodec(r.codec), reprise.WithLogger(r.log)}
	if p.oldRules {
		opts = append(opts, oldrules.Option())
	}
	registry := reprise.NewRegistry(opts...)
	c := code{r, p}
	reprise.Bind(registry, interpret, c.interpret)
	c.bindActivities(registry)
	c.bindAccount(registry)
	c.bindScenes(registry)
	return registry
}

// programOf returns the name of the program that a path belongs to.
func programOf(path string) string {
	name, _, _ := strings.Cut(path, ".")
	return name
}

func (c code) order(path string) *order { return c.trial.orders[programOf(path)] }
