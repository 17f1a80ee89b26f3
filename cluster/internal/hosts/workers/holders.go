package workers

import (
	"context"
	"log/slog"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/peer"
)

// A worker goes on with its operations when their leader is gone. So its node tells the next leader which entities
// its workers hold, and keeps the answers for it. takeover.go has the side of that leader.

const (
	// An answer is kept if nobody waits for it, or if it took longer than slowOperations: its leader may be gone unnoticed.
	slowOperations = time.Second
	// Beyond these bounds, the oldest answers are dropped. If a leader still lacks one, its operations run again.
	maxAnswers     = 4096
	maxAnswerBytes = 32 << 20
	maxAnswerAge   = 10 * time.Minute
)

// holding is what a node knows of the operations of an entity.
type holding struct {
	// Running is set while a worker has them. Otherwise the rest describes the last answer, if that is kept.
	Running    bool
	Operations int
	Digest     uint64
	Answer     []byte
	// Elsewhere are the runs of which the node is a witness.
	Elsewhere []runElsewhere `msgpack:",omitempty"`
}

type runElsewhere struct {
	Node       peer.NodeID
	Operations int
	Digest     uint64
}

// keptAnswers has at most one answer for each entity, the oldest first. The pool's mutex guards it.
type keptAnswers struct {
	all   []keptAnswer
	bytes int
}

type keptAnswer struct {
	holding
	entity    itemKey
	partition uint32
	at        time.Time
}

func entityOf(it *item) itemKey {
	return itemKey{Hub: it.Work.Hub, Kind: it.Work.Kind, Instance: it.Position.Instance}
}

// holds reports whether a worker has operations within their time, or is about to get them. Call with the pool's
// mutex held.
func (le *lease) holds() bool {
	return le.Work.Kind == history.EntityWork && !le.overdue && (le.sent || le.wanted())
}

// holders returns the leases that hold entities. Call with mu held.
func (p *Pool) holders() (all []*lease) {
	for _, l := range p.allLinks() {
		for le := range l.leases {
			if le.holds() {
				all = append(all, le)
			}
		}
	}
	return all
}

// keepIfNeeded is called before a lease ends.
func (k *keptAnswers) keepIfNeeded(log *slog.Logger, le *lease, r reply) {
	if r.answer == nil || !le.holds() || le.wanted() && time.Since(le.began) < slowOperations {
		return
	}
	k.keep(log, entityOf(le.item), le.Partition, holding{Operations: le.Operations, Digest: le.Digest}, r.answer)
}

// keep keeps the answer for the run that h names.
func (k *keptAnswers) keep(log *slog.Logger, entity itemKey, partition uint32, h holding, answer proto.Message) {
	encoded, err := proto.Marshal(answer)
	if err != nil {
		log.Warn("could not keep the answer of a worker", "entity", string(entity.Instance), "error", err)
		return
	}
	if i := k.index(entity); i >= 0 {
		k.drop(i)
	}
	h.Answer = encoded
	k.all = append(k.all, keptAnswer{h, entity, partition, time.Now()})
	k.bytes += len(encoded)
	for len(k.all) > 0 && (len(k.all) > maxAnswers || k.bytes > maxAnswerBytes || time.Since(k.all[0].at) > maxAnswerAge) {
		k.drop(0)
	}
}

func (k *keptAnswers) index(entity itemKey) int {
	return slices.IndexFunc(k.all, func(a keptAnswer) bool { return a.entity == entity })
}

func (k *keptAnswers) drop(i int) {
	k.bytes -= len(k.all[i].Answer)
	k.all = slices.Delete(k.all, i, i+1)
}

// handleHeld lists the entities of a partition and task hub for which there is a [holding].
func (p *Pool) handleHeld(_ context.Context, _ peer.NodeID, of surveyKey) (all []history.InstanceID, _ error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, le := range p.holders() {
		if le.Work.Hub == of.Hub && le.Partition == of.Partition {
			all = append(all, le.Position.Instance)
		}
	}
	for _, a := range p.answers.all {
		if a.entity.Hub == of.Hub && a.partition == of.Partition {
			all = append(all, a.entity.Instance)
		}
	}
	for _, w := range p.directory.witnessedRuns(func(w *witnessed) bool { return w.Entity.Hub == of.Hub && w.Partition == of.Partition }) {
		all = append(all, w.Entity.Instance)
	}
	return all, nil
}

func (p *Pool) handleHolder(_ context.Context, _ peer.NodeID, entity itemKey) (h holding, _ error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if slices.ContainsFunc(p.holders(), func(le *lease) bool { return entityOf(le.item) == entity }) {
		return holding{Running: true}, nil
	}
	if i := p.answers.index(entity); i >= 0 {
		h = p.answers.all[i].holding
	}
	for _, w := range p.directory.witnessedRuns(func(w *witnessed) bool { return w.Entity == entity }) {
		h.Elsewhere = append(h.Elsewhere, runElsewhere{w.node, w.Operations, w.Digest})
	}
	return h, nil
}

// HoldsEntities reports whether workers of this node run operations, or a leader may be about to fetch an answer.
func (p *Pool) HoldsEntities() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	kept := p.answers.all
	return len(p.holders()) > 0 || len(kept) > 0 && time.Since(kept[len(kept)-1].at) < 2*holderPause
}

// FinishOperations gives the workers of this node no more operations. It returns when they hold no entities, or when
// ctx is done.
func (p *Pool) FinishOperations(ctx context.Context) {
	p.mu.Lock()
	p.closing = true
	p.mu.Unlock()
	for tick := time.Tick(10 * time.Millisecond); p.HoldsEntities(); {
		select {
		case <-tick:
		case <-ctx.Done():
			return
		}
	}
}

// wantedElsewhere reports whether a worker of another node takes some work. If none does, a node that stops goes on
// with operations while it waits for activities, because these may call entities.
func (d *Directory) wantedElsewhere(work history.Work) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.ContainsFunc(d.byHub[work.Hub], func(c *candidate) bool {
		return c.Go == nil && c.Node != string(d.cfg.Self) && !d.isDrained(c) && d.cfg.wants(&c.Worker, work)
	})
}
