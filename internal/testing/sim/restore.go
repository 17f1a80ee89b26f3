//go:build long

package sim

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/internal/rowpage"
	"github.com/reprise-run/reprise/internal/testing/wholenode"
)

// restoredPartitions returns how many partitions a restored cluster gets. The number of choices is a prime, so each
// meets everything else that a seed decides.
func restoredPartitions(seed uint64) uint32 {
	return []uint32{simPartitions, 2, 5, 1, 4}[seed%5]
}

// plainFaults need nothing but running nodes, and are over within seconds.
var plainFaults = []string{"crash", "power cut", "stop", "pause", "isolate", "one-way cut", "bad network", "refused proposals"}

// restoredLife is how long a restored cluster has faults.
const restoredLife = 15 * time.Second

// backup is the state of a cluster at a moment, and what clients knew just before.
type backup struct {
	cluster.RestoreSource
	pages, changes map[uint32][][]byte // by partition

	acked  []*acked
	banked []banking
	chats  []startedChat // without readers
	least  map[int]int64 // acknowledged additions to counters, by client

	published []publishing
	delivered []api.InstanceRef
	senders   []api.InstanceRef
	schedules int // how many of the workload's schedules are older than the backup
}

// backUp takes a backup. It tries again until it has one, because nodes die. It returns nil if ctx
// ends before that.
func (c *client) backUp(ctx context.Context) *backup {
	for i := 0; pause(ctx, time.Second); i++ {
		n := c.world.running(i % len(c.world.nodes))
		if n == nil {
			continue
		}
		c.startSenders(ctx)
		b := c.known()
		attempt, cancel := context.WithTimeout(ctx, time.Minute)
		err := b.read(attempt, n)
		cancel()
		if err == nil {
			return b
		}
		c.world.logger.Info("could not take a backup", "error", err)
	}
	return nil
}

// known returns a backup without a state, which must have everything that was acknowledged by now.
func (l *workload) known() *backup {
	l.mu.Lock()
	defer l.mu.Unlock()
	b := &backup{banked: slices.Clone(l.banked), senders: slices.Clone(l.senders), schedules: len(l.schedules), least: map[int]int64{}}
	b.published, b.delivered = slices.Clone(l.published), slices.Clone(l.delivered)
	for _, a := range l.acked {
		b.acked = append(b.acked, &acked{ref: a.ref, execution: a.execution, plan: a.plan})
	}
	for _, s := range l.chats.started {
		b.chats = append(b.chats, startedChat{ref: s.ref})
	}
	for client, n := range l.counted {
		b.least[client] = n.least
	}
	return b
}

// read reads the state from the cluster, and the changes since base.
func (b *backup) read(ctx context.Context, n *wholenode.Node, base ...cluster.CutPartition) error {
	cut, err := n.BeginBackup(ctx)
	if err != nil {
		return err
	}
	pages := map[uint32][][]byte{}
	b.pages, b.changes = pages, map[uint32][][]byte{}
	for _, p := range cut.Partitions {
		read := cluster.BackupRead{Cut: cut.Number, Partition: p.ID, Node: p.Node}
		if pages[p.ID], err = readPages(ctx, n, read); err != nil {
			return err
		}
		if i := slices.IndexFunc(base, func(old cluster.CutPartition) bool { return old.ID == p.ID }); i >= 0 && len(base[i].Position) > 0 {
			read.Since = base[i].Position
			if b.changes[p.ID], err = readPages(ctx, n, read); err != nil {
				return err
			}
		}
	}
	b.FormatLevel, b.Settings, b.Partitions = cut.FormatLevel, cut.Settings, cut.Partitions
	b.Rows = func(_ context.Context, p uint32, row func(key, value []byte) error) error {
		for _, page := range pages[p] {
			if err := rowpage.Each(page, row); err != nil {
				return err
			}
		}
		return nil
	}
	n.EndBackup(ctx, cut.Number)
	return nil
}

// readPages returns the pages of a partition; nil if changes are wanted, and the node does not know them.
func readPages(ctx context.Context, n *wholenode.Node, next cluster.BackupRead) (pages [][]byte, err error) {
	for more := true; more; {
		page, err := n.ReadBackup(ctx, next)
		if err != nil || next.Since != nil && !page.Changes {
			return nil, err
		}
		pages, next.After, more = append(pages, page.Rows), page.Last, page.More
	}
	return pages, nil
}

// checkIncrements takes further backups, ever more rarely, until ctx ends. The changes of each must turn the
// rows of the one before into its own.
func (c *client) checkIncrements(ctx context.Context, last *backup) {
	for i := 0; pause(ctx, 3*time.Second<<i); i++ {
		n, next := c.world.running(i%len(c.world.nodes)), &backup{}
		if n == nil || next.read(ctx, n, last.Partitions...) != nil {
			continue // nodes die
		}
		for p, changes := range next.changes {
			if changes == nil {
				continue
			}
			got, errGot := rowsOf(last.pages[p], changes)
			want, errWant := rowsOf(next.pages[p], nil)
			if err := errors.Join(errGot, errWant); err != nil || !maps.Equal(got, want) {
				c.complain("G16: the %d rows of partition %d after an increment differ from the %d of its cut (error: %v)", len(got), p, len(want), err)
			}
			c.world.logger.Info("checked an increment", "partition", p)
		}
		last = next
	}
}

// rowsOf returns the rows of some pages after the changes of an increment.
func rowsOf(pages, changes [][]byte) (map[string]string, error) {
	rows := map[string]string{}
	err := rowpage.Each(slices.Concat(pages...), func(key, value []byte) error {
		rows[string(key)] = string(value)
		return nil
	})
	return rows, errors.Join(err, rowpage.Each(slices.Concat(changes...), func(key, value []byte) error {
		c, err := rowpage.ChangeOf(key, value)
		if len(c.End) > 0 {
			maps.DeleteFunc(rows, func(k, _ string) bool { return k >= string(key) && k < string(c.End) })
		}
		if delete(rows, string(key)); c.Value != nil {
			rows[string(key)] = string(c.Value)
		}
		return err
	}))
}

// checkRestored restores the backup as a new cluster and returns its problems (G16). Everything that
// was acknowledged before the backup must be there and end. old is the workload of the old cluster at
// its end.
func (b *backup) checkRestored(o Options, book *ledger, old *workload) []string {
	world := newWorld(o.Seed, o.Nodes, restoredPartitions(o.Seed), book.registry, o.Bug, o.Logger)
	l := newWorkload(world, o.Problems)
	defer func() {
		world.close()
		time.Sleep(time.Minute) // until no message is under way
	}()
	first := world.nodes[0]
	to := cluster.RestoreConfig{Name: string(first.name), DataDir: "/data", FS: first.disk, Logger: o.Logger, Resume: o.Seed%2 == 0, Partitions: int(world.partitions)}
	if o.Bug.Restore != nil {
		if err := o.Bug.Restore(to, &b.RestoreSource); err != nil {
			panic(err) // as a problem, it would count as the detection of the bug
		}
	}
	effects := book.countEffects()
	_, err := cluster.Restore(context.Background(), to, b.RestoreSource)
	if err == nil {
		err = world.calm() // the other nodes join
	}
	if err != nil {
		return []string{"G16: " + err.Error()}
	}
	if !to.Resume {
		if err := endPause(world.running(0), book, effects); err != nil {
			return []string{"G33: " + err.Error()}
		}
	}
	ctx, cancel := context.WithTimeout(context.Background(), restoredLife)
	defer cancel()
	if err := world.strikeWithoutRest(ctx); err != nil {
		return []string{"G16: " + err.Error()}
	}
	l.acked, l.banked, l.senders, l.published, l.delivered = b.acked, b.banked, b.senders, b.published, b.delivered
	for i, s := range old.schedules {
		// The timesheet has the runs of both clusters. Only an entity knows which times have run in this one.
		l.schedules = append(l.schedules, &scheduled{spec: s.spec, acked: s.acked && i < b.schedules, unsure: s.spec.Target.Entity == ""})
	}
	l.chats.started, l.chats.transcript = b.chats, book.transcript
	for client, n := range old.counted {
		l.counted[client] = &counting{least: b.least[client], most: n.most}
	}
	l.checkSenders()
	l.checkEnds()
	l.addStrays()
	l.checkEnds()
	audit, ok := l.client(1, o.Seed+1).startBanking("audit-", stand.Name(), visit{Accounts: []int{0, 1, 2, 3, 4}, Audit: true})
	if !ok {
		l.complain("no audit can be started")
	}
	l.banked = append(l.banked, banking{audit, 0})
	for _, check := range []func(){
		func() { l.checkSchedules(book.timesheet) }, l.checkBank, l.checkQueues, l.checkLimiters, l.checkStreams,
		func() { l.checkHistories(book) }, l.checkDocuments, l.checkBlobs, l.checkLists, l.checkLanes, l.checkReplicas, l.checkValueFiles,
	} {
		if !l.enough() {
			check()
		}
	}
	for _, end := range world.fatal {
		l.complain("a node ended itself: %s", end)
	}
	for i := range l.problems {
		l.problems[i] = fmt.Sprintf("G16: after a restore into %d partitions: %s", world.partitions, l.problems[i])
	}
	return l.problems
}

// strikeWithoutRest injects one plain fault soon after the other until ctx ends, and then calms the world. The usual
// pauses of the nemesis are longer than the work that a backup has in it.
func (w *World) strikeWithoutRest(ctx context.Context) error {
	m := &nemesis{World: w, only: plainFaults}
	for pause(ctx, m.span(50*time.Millisecond, 2*time.Second)) {
		if name, err := m.strike(ctx); err != nil {
			return fmt.Errorf("nemesis: %s: %w", name, err)
		}
	}
	return w.calm()
}

// endPause resumes a restored cluster after a while. No activity may have added an effect meanwhile (G33).
func endPause(n *wholenode.Node, book *ledger, effects int) error {
	time.Sleep(20 * time.Second) // the other nodes join, and begin to lead
	if more := book.countEffects() - effects; more > 0 {
		return fmt.Errorf("activities had %d effects in a paused cluster", more)
	}
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Minute)
	defer cancel()
	for {
		if err := n.ResumeCluster(ctx); err == nil || !pause(ctx, time.Second) {
			return err
		}
	}
}

func (l *ledger) countEffects() (n int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, attempts := range l.effects {
		n += len(attempts)
	}
	return n
}
