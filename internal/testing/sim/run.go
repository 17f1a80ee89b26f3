//go:build long

package sim

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/internal/testing/valuewatch"
)

// Options say what is simulated.
type Options struct {
	// Seed determines the faults and the workload. If it is even, the nodes begin with the release before
	// this one, and are upgraded under faults.
	Seed  uint64
	Nodes int
	// Zones are dealt out to the nodes in turn. Empty: no node has one.
	Zones []string
	// Placement says where the code runs.
	Placement Placement
	// Hardware is that of all nodes.
	Hardware Hardware
	// Life is the simulated time with faults.
	Life time.Duration
	// Problems is the number of problems that ends the run early. 0 means 1.
	Problems int
	// Clients is the number of clients.
	Clients int
	// Chatters is the number of further clients, which use streams.
	Chatters int
	// Faults are the names of the faults that are injected. Empty: all.
	Faults []string
	// Bug is planted in every node. The zero value is no bug.
	Bug Bug
	// Logger gets the log messages of the nodes. Nil: they are dropped.
	Logger *slog.Logger

	// tune changes the configuration of each node. It may be nil.
	tune func(*cluster.Config)
	// script, unless it is nil, injects the faults instead of the nemesis, and takes the backup that is restored.
	// The life ends when it returns.
	script func(context.Context, *nemesis, *workload) (*backup, error)
}

// Report is the result of a run.
type Report struct {
	Options     Options
	Acked       int // acknowledged starts
	OldRules    int // those of them that began under old rules
	Unknown     int // starts with unknown outcome
	Listed      int // orchestrations that were sent events, all acknowledged
	Banked      int // payments and audits that were acknowledged
	Canceled    int // orchestrations whose cancellation was acknowledged
	Books       int // orchestrations that were sent updates, and closed
	Rewound     int // rewinds that were acknowledged
	Decided     int // decisions for runs that had parked after a guarded rewind
	Rerun       int // runs that were rewound from a step that had succeeded
	Freed       int // orchestrations that got a retry and a result by hand
	OnWorkers   int // acknowledged starts of orchestrations on workers
	OnGoWorkers int // effects of activities on Go workers
	OnTime      int // scheduled times that ran
	Admitted    int // runs that got a place in a queue
	Permitted   int // attempts that began with a permit of a limiter
	Streamed    int // items of streams that were compared with what they must be
	Retracted   int // items that readers got, and had to forget
	Resumed     int // items that stayed because of a heartbeat
	Lists       int // lists that were compared with what they must have, while faults happened
	Explained   int // answers to why an open orchestration does not move
	Followed    int // orchestrations that were watched to their end
	Restamped   int // requests that expired and got a new time
	Restored    int // orchestrations that a new cluster continued from a backup
	Leaderships int
	Stale       uint64 // entries refused at apply
	Effects     int    // of activities
	Values      valuewatch.Counts
	Faults      map[string]int
	Problems    []string
}

// A run proves something only if at least this much has happened.
const (
	minLeaderships = 50
	minAcked       = 4000
	minOfEachRules = 400
	minStale       = 20
	minBanked      = 500

	minCanceled    = 50
	minBooks       = 50
	minRewound     = 50
	minDecided     = 25
	minFreed       = 25
	minOnWorkers   = 100
	minOnGoWorkers = 1000
	minOnTime      = 100
	minAdmitted    = 200
	minPermitted   = 200
	minStreamed    = 5000
	minRetracted   = 200
	minResumed     = 25
	minLists       = 100
	minExplained   = 500
	minFollowed    = 500
	minRestored    = 500
	minStaged      = 50
	minMoved       = 50
	minAmbushes    = 5
)

// Void says what happened too rarely. It returns "" if the run proves something.
func (r Report) Void() string {
	var void []string
	if r.Leaderships < minLeaderships {
		void = append(void, fmt.Sprintf("%d leaderships, at least %d are needed", r.Leaderships, minLeaderships))
	}
	if r.Acked < minAcked {
		void = append(void, fmt.Sprintf("%d acknowledged starts, at least %d are needed", r.Acked, minAcked))
	}
	if r.OldRules < minOfEachRules || r.Acked-r.OldRules < minOfEachRules {
		void = append(void, fmt.Sprintf("%d of %d runs under old rules, at least %d with and without them are needed", r.OldRules, r.Acked, minOfEachRules))
	}
	if r.Banked < minBanked {
		void = append(void, fmt.Sprintf("%d payments and audits, at least %d are needed", r.Banked, minBanked))
	}
	if r.Canceled < minCanceled {
		void = append(void, fmt.Sprintf("%d cancellations, at least %d are needed", r.Canceled, minCanceled))
	}
	if r.Books < minBooks {
		void = append(void, fmt.Sprintf("%d orchestrations with updates, at least %d are needed", r.Books, minBooks))
	}
	if r.Rewound < minRewound {
		void = append(void, fmt.Sprintf("%d rewinds, at least %d are needed", r.Rewound, minRewound))
	}
	if r.Decided < minDecided {
		void = append(void, fmt.Sprintf("%d decisions after guarded rewinds, at least %d are needed", r.Decided, minDecided))
	}
	if r.Freed < minFreed {
		void = append(void, fmt.Sprintf("%d orchestrations freed by hand, at least %d are needed", r.Freed, minFreed))
	}
	if r.OnWorkers < minOnWorkers {
		void = append(void, fmt.Sprintf("%d orchestrations on workers, at least %d are needed", r.OnWorkers, minOnWorkers))
	}
	if r.OnGoWorkers < minOnGoWorkers {
		void = append(void, fmt.Sprintf("%d effects on Go workers, at least %d are needed", r.OnGoWorkers, minOnGoWorkers))
	}
	if r.OnTime < minOnTime {
		void = append(void, fmt.Sprintf("%d scheduled times that ran, at least %d are needed", r.OnTime, minOnTime))
	}
	if r.Admitted < minAdmitted {
		void = append(void, fmt.Sprintf("%d runs admitted by queues, at least %d are needed", r.Admitted, minAdmitted))
	}
	if r.Permitted < minPermitted {
		void = append(void, fmt.Sprintf("%d attempts with a permit, at least %d are needed", r.Permitted, minPermitted))
	}
	if r.Streamed < minStreamed || r.Retracted < minRetracted || r.Resumed < minResumed {
		void = append(void, fmt.Sprintf("%d items of streams, %d retracted and %d kept at heartbeats, at least %d, %d and %d are needed",
			r.Streamed, r.Retracted, r.Resumed, minStreamed, minRetracted, minResumed))
	}
	if r.Lists < minLists {
		void = append(void, fmt.Sprintf("%d lists, at least %d are needed", r.Lists, minLists))
	}
	if r.Explained < minExplained {
		void = append(void, fmt.Sprintf("%d explanations, at least %d are needed", r.Explained, minExplained))
	}
	if r.Followed < minFollowed {
		void = append(void, fmt.Sprintf("%d watched orchestrations, at least %d are needed", r.Followed, minFollowed))
	}
	if r.Restored < minRestored {
		void = append(void, fmt.Sprintf("%d restored orchestrations, at least %d are needed", r.Restored, minRestored))
	}
	if r.Values.Staged < minStaged || r.Values.Moved < minMoved {
		void = append(void, fmt.Sprintf("%v; at least %d staged payloads and %d files with live values are needed", r.Values, minStaged, minMoved))
	}
	if n := r.Faults[ambushFault]; n < minAmbushes {
		void = append(void, fmt.Sprintf("%d crashes between a value and its entry, at least %d are needed", n, minAmbushes))
	}
	if r.Stale < minStale {
		void = append(void, fmt.Sprintf("%d refused stale entries, at least %d are needed", r.Stale, minStale))
	}
	return strings.Join(void, "; ")
}

// String summarizes the run in a few lines.
func (r Report) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "seed %d: %d nodes with faults for %v: %d acknowledged starts, %d unknown, %d that collected events, %d payments and audits, %d canceled, %d that were updated, %d rewinds, %d decisions, %d reruns, %d freed by hand, %d on workers, %d scheduled times, %d lists, %d explanations, %d watched to their end, %d requests with a new time, %d restored from a backup, %d leaderships, %d stale entries refused, %d effects of activities, %d of them on Go workers\n",
		r.Options.Seed, r.Options.Nodes, r.Options.Life, r.Acked, r.Unknown, r.Listed, r.Banked, r.Canceled, r.Books, r.Rewound, r.Decided, r.Rerun, r.Freed, r.OnWorkers, r.OnTime, r.Lists, r.Explained, r.Followed, r.Restamped, r.Restored, r.Leaderships, r.Stale, r.Effects, r.OnGoWorkers)
	fmt.Fprintf(&b, "%d runs under old rules, %d admitted by queues, %d attempts with a permit, %d items of streams, %d retracted, %d kept at heartbeats\n", r.OldRules, r.Admitted, r.Permitted, r.Streamed, r.Retracted, r.Resumed)
	fmt.Fprintf(&b, "%v\nfaults:", r.Values)
	for _, name := range slices.Sorted(maps.Keys(r.Faults)) {
		fmt.Fprintf(&b, " %s %d", name, r.Faults[name])
	}
	fmt.Fprintf(&b, "\n%d problems\n", len(r.Problems))
	for i, p := range r.Problems {
		if i == 20 {
			fmt.Fprintf(&b, "… and %d more\n", len(r.Problems)-i)
			break
		}
		fmt.Fprintln(&b, p)
	}
	return b.String()
}

// Run runs a simulation. Call it in a synctest bubble.
func Run(o Options) Report {
	if o.Logger == nil {
		o.Logger = quiet
	}
	book := newLedger()
	panics := panicWatch{o.Logger.Handler(), new(atomic.Pointer[error])}
	world := newWorld(o.Seed, o.Nodes, simPartitions, book.registry, o.Bug, slog.New(panics))
	world.giveZones(o.Zones)
	world.equip(o.Hardware)
	world.tune = o.tune
	load := newWorkload(world, o.Problems)
	load.workshop, load.chats.transcript = book.workshop, book.transcript
	if world.placement = o.Placement; o.Placement != InNodes {
		world.fleet = newFleet(load, o.Seed, book.code, &book.stops)
	}
	if o.Seed%2 == 0 {
		world.upgrade = time.Now().Add(o.Life / 3)
	}
	hurt := &nemesis{World: world, probe: load.probe, fuse: &book.fuse, drains: &book.drains, findCulprit: load.findCulprit, done: map[string]int{}, only: o.Faults}
	onGoWorkers := 0
	report := func() Report {
		r := Report{
			Options: o, Acked: len(load.acked), OldRules: load.oldRuns, Unknown: load.unknown, Listed: len(load.collected), Banked: len(load.banked), Canceled: len(load.canceled), Books: len(load.books), Rewound: int(load.rewound.Load()), Decided: int(load.decided.Load()), Rerun: len(load.reruns), Freed: len(load.freed), OnWorkers: len(load.errands), OnTime: load.onTime, Lists: int(load.listed.Load()), Explained: int(load.explained.Load()), Followed: int(load.followed.Load()), Restamped: int(load.restamped.Load()), Leaderships: world.leaderships.count(),
			Streamed: load.chats.words, Retracted: load.chats.retracted, Resumed: load.chats.resumed,
			Admitted: world.places.countAdmitted(), Permitted: world.permits.countPermitted(), Stale: world.staleRejected(), OnGoWorkers: onGoWorkers, Values: world.values.Counts(), Faults: hurt.done, Problems: load.problems,
		}
		if world.fleet != nil {
			world.fleet.addFaults(r.Faults)
		}
		for _, e := range book.effects {
			r.Effects += len(e)
		}
		return r
	}
	if err := world.calm(); err != nil {
		load.complain("%v", err)
		return report()
	}

	ctx, cancel := context.WithTimeout(context.Background(), o.Life)
	defer cancel()
	stopWorkers := load.startWorkers(o.Seed)
	defer stopWorkers()
	defer load.chats.stopReaders(0)
	var clients sync.WaitGroup
	for i := range o.Clients {
		clients.Go(func() { load.client(i+1, o.Seed).run(ctx) })
	}
	clients.Go(func() { load.watch(ctx, o.Seed) })
	for i := range followers {
		clients.Go(func() { load.client(500+i, o.Seed).followNewest(ctx) })
	}
	clients.Go(func() { load.client(600, o.Seed).takeStock(ctx) })
	clients.Go(func() { load.client(700, o.Seed).keepSchedules(ctx) })
	clients.Go(func() { load.client(800, o.Seed).keepAsking(ctx) })
	clients.Go(func() { load.client(850, o.Seed).useQueues(ctx) })
	for i := range limiterClients {
		clients.Go(func() { load.client(860+i, o.Seed).useLimiters(ctx) })
	}
	clients.Go(func() { load.client(870, o.Seed).tuneLimiter(ctx) })
	clients.Go(func() { load.client(875, o.Seed).publishDocuments(ctx) })
	clients.Go(func() { load.client(876, o.Seed).deliverBlobs(ctx) })
	for i := range o.Chatters {
		clients.Go(func() { load.client(880+i, o.Seed).startChats(ctx) })
	}
	if o.Placement != InGoWorkers { // errands have a task hub of their own, and need an activity of the nodes
		clients.Go(func() { load.client(900, o.Seed).startErrands(ctx) })
	}
	for i := range journals {
		clients.Go(func() { load.client(950+i, o.Seed).keepJournal(ctx) })
	}
	if world.fleet != nil {
		clients.Go(func() { world.fleet.run(ctx) })
	}
	clients.Go(func() { load.raiseLevel(ctx) })
	clients.Go(func() { load.endEarly(ctx, cancel) })
	var saved *backup
	var err error
	if o.script != nil {
		saved, err = o.script(ctx, hurt, load)
	} else {
		clients.Go(func() {
			pause(ctx, o.Life/2)
			c := load.client(990, o.Seed)
			if saved = c.backUp(ctx); saved != nil {
				c.checkIncrements(ctx, saved)
			}
		})
		err = hurt.run(ctx)
	}
	if err != nil {
		load.complain("%v", err)
	}
	cancel()
	clients.Wait()
	o.Logger.Info("ended all faults", "acked", len(load.acked), "unknown", load.unknown, "leaderships", world.leaderships.count(), "problems", len(load.problems))

	if err := world.calm(); err != nil {
		load.complain("%v", err)
		return report()
	}
	for _, check := range []struct {
		what string
		run  func()
	}{
		{"files of values", load.checkValueFiles},
		{"explanations", load.checkExplanations},
		{"ends", load.checkEnds},
		{"strays", func() { load.addStrays(); load.checkEnds() }},
		{"schedules", func() { load.checkSchedules(book.timesheet) }},
		{"queues", load.checkQueues},
		{"limiters", load.checkLimiters},
		{"collections", load.checkCollections},
		{"documents", load.checkDocuments},
		{"blobs", load.checkBlobs},
		{"senders", load.checkSenders},
		{"jobs", load.checkJobs},
		{"batches", func() { load.checkBatches(&book.items) }},
		{"bank", load.checkBank},
		{"journals", load.checkJournals},
		{"canceled", func() { load.checkCanceled(book) }},
		{"parcels", func() { load.checkParcels(book) }},
		{"books", load.checkBooks},
		{"repaired", load.checkRepaired},
		{"purchases", load.checkPurchases},
		{"reruns", load.checkReruns},
		{"sealed", load.checkSealed},
		{"freed", load.checkFreed},
		{"streams", load.checkStreams},
		{"errands", func() { load.checkErrands(); stopWorkers() }},
		{"histories", func() { load.checkHistories(book) }},
		{"fences", func() { onGoWorkers = load.checkFences(book) }},
		{"registers", load.checkRegisters},
		{"lists", load.checkLists},
		{"purged", load.checkPurged},
		{"lanes", load.checkLanes},
		{"zones", load.checkZones},
		{"system group", load.checkSystemGroup},
		{"replicas", load.checkReplicas},
		{"files of values, again", load.checkValueFiles},
	} {
		if load.enough() {
			break
		}
		check.run()
		o.Logger.Info("checked", "what", check.what, "problems", len(load.problems))
	}
	stopWorkers()
	load.chats.stopReaders(0)
	for _, end := range world.fatal {
		load.complain("a node ended itself: %s", end)
	}
	if err := book.stops.first.Load(); err != nil {
		load.complain("%v", *err)
	}
	if err := panics.first.Load(); err != nil {
		load.complain("%v", *err)
	}
	r := report()
	world.close()
	time.Sleep(time.Minute) // until no message is under way
	if saved != nil && len(r.Problems) == 0 {
		r.Problems, r.Restored = saved.checkRestored(o, book, load), len(saved.acked)
	}
	return r
}
