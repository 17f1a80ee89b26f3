package raftlog

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/cockroachdb/pebble/v2"
	"github.com/hashicorp/raft"

	"github.com/reprise-run/reprise/internal/memory"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/internal/valuefiles"
)

// A leader sends each value to its followers when it writes it, if it can. Before it sends an entry to a follower, it sends the
// missing values from its disk. Messages of one class keep their order, so the entry can follow at once, and the follower
// waits for its own write. It refuses an entry whose values it lacks, for example after a restart. The leader's next try
// then sends them again.

// maxSentValues bounds the values whose delivery a leader remembers. It sends a forgotten one again.
const maxSentValues = 8192

var errLacksValue = errors.New("the replica lacks a value of the entry")

// sentValues has the deliveries whose entries were not sent yet. It is safe for concurrent use.
type sentValues struct {
	mu  sync.Mutex // guards all
	all map[sentValue]*delivery
}

type sentValue struct {
	to  ServerID
	ref valuefiles.Ref
}

// delivery is a message with values.
type delivery struct {
	class peer.Class
	done  chan struct{}
	err   error
}

// precede returns when a message of a class cannot overtake the delivery, with the error of that if it has ended.
func (d *delivery) precede(ctx context.Context, class peer.Class) error {
	select {
	case <-d.done:
		return d.err
	default:
	}
	if class == d.class {
		return nil
	}
	select {
	case <-d.done:
		return d.err
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (s *sentValues) add(to ServerID, blocks []valuefiles.Block, d *delivery) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.all == nil || len(s.all) >= maxSentValues {
		s.all = make(map[sentValue]*delivery)
	}
	for _, b := range blocks {
		s.all[sentValue{to, b.Ref}] = d
	}
}

// take returns the delivery of a value, or nil, and forgets it.
func (s *sentValues) take(to ServerID, ref valuefiles.Ref) *delivery {
	s.mu.Lock()
	defer s.mu.Unlock()
	d := s.all[sentValue{to, ref}]
	delete(s.all, sentValue{to, ref})
	return d
}

// sentAhead are the deliveries of some values to the other voters.
type sentAhead struct {
	answers      chan error // has room for all
	sent, needed int
}

// awaitMajority returns when a majority has the values, or no longer can. It returns false if ctx ends first.
func (s sentAhead) awaitMajority(ctx context.Context) bool {
	for ; s.needed > 0 && s.sent >= s.needed; s.sent-- {
		select {
		case err := <-s.answers:
			if err == nil {
				s.needed--
			}
		case <-ctx.Done():
			return false
		}
	}
	return true
}

// sendAhead sends new values to the followers that will soon get their entry. It does not wait, and copies the blocks.
func (t *transport) sendAhead(term uint64, blocks []valuefiles.Block, class peer.Class) sentAhead {
	g, members := t.run.group, t.run.raft.GetConfiguration().Configuration()
	s := sentAhead{answers: make(chan error, len(members.Servers)), needed: len(voters(members)) / 2}
	for _, member := range serversOf(members) {
		to, m := member.ID, g.progress.get(member.ID)
		if to == g.log.server || m.term == term && m.stage != "" || !t.network.Connected(to.Node()) || g.host.failed() {
			continue
		}
		if !g.log.store.transit.sendsTo(to.Node()).TryTake(blockBytes(blocks)) {
			continue
		}
		if member.Voter {
			s.sent++
		}
		t.sentValues.add(to, blocks, t.sendBlocks(t.run.ctx, to, blocks, class, func(err error) {
			if member.Voter {
				s.answers <- err
			}
		}))
	}
	return s
}

func blockBytes(blocks []valuefiles.Block) (sum int64) {
	for _, b := range blocks {
		sum += int64(b.Size)
	}
	return sum
}

// sendBlocks sends a copy of blocks. The caller has taken their bytes from [transit.sendsTo].
func (t *transport) sendBlocks(ctx context.Context, to ServerID, blocks []valuefiles.Block, class peer.Class, done func(error)) *delivery {
	d, f, bytes := &delivery{class: class, done: make(chan struct{})}, t.frame(raft.ServerID(to)), blockBytes(blocks)
	lent := memory.Buffers{}.Get(f.room(int(bytes) + len(blocks)*valuefiles.RefBytes))
	t.network.Request(ctx, to.Node(), methodValues, class, encodeValues((*lent)[:0], f, blocks), func(_ []byte, err error) {
		if err == nil { // otherwise the network may still read it
			memory.Buffers{}.Put(lent)
		}
		t.run.group.log.store.transit.sendsTo(to.Node()).Give(bytes)
		d.err = err
		close(d.done)
		done(err)
	})
	return d
}

// encodeValues appends a message to an empty buffer. For each block, it has the reference and the data.
func encodeValues(b []byte, f frame, blocks []valuefiles.Block) []byte {
	b = f.appendTo(b)
	for _, block := range blocks {
		b = append(block.AppendTo(b), block.Data...)
	}
	return seal(b)
}

// decodeValues decodes the body of a message. The blocks alias it.
func decodeValues(d decoder) (blocks []valuefiles.Block, _ error) {
	for len(d.b) > 0 {
		ref, ok := valuefiles.RefIn(d.take(valuefiles.RefBytes))
		if !ok || ref.Number == 0 || ref.Number > valuefiles.MaxNumber {
			return nil, errMalformed
		}
		blocks = append(blocks, valuefiles.Block{Ref: ref, Data: d.take(int(ref.Size))})
	}
	return blocks, d.end()
}

// sendValuesOf makes sure that the values of entries reach a follower before a message of a class does. It returns
// raft.ErrLogNotFound if one of the entries was deleted.
func (t *transport) sendValuesOf(ctx context.Context, to ServerID, entries []*raft.Log, class peer.Class) error {
	var missing []entryValue
	for _, e := range entries {
		refs, err := t.run.group.log.refsOf(e)
		if err != nil {
			return err
		}
		for _, ref := range refs {
			if d := t.sentValues.take(to, ref); d == nil || d.precede(ctx, class) != nil {
				missing = append(missing, entryValue{ref, e.Index})
			}
		}
	}
	var sent []*delivery
	for run := range runsOf(missing, func(v entryValue) int { return int(v.Size) }) {
		d, err := t.sendFromDisk(ctx, to, run)
		if err != nil {
			return err
		}
		sent = append(sent, d)
	}
	for _, d := range sent {
		if err := d.precede(ctx, class); err != nil {
			return err
		}
	}
	return nil
}

// entryValue is a value with the index of its entry.
type entryValue struct {
	valuefiles.Ref
	index uint64
}

func (t *transport) sendFromDisk(ctx context.Context, to ServerID, values []entryValue) (*delivery, error) {
	g, blocks := t.run.group, make([]valuefiles.Block, len(values))
	for i, v := range values {
		blocks[i].Ref = v.Ref
	}
	sends, bytes := g.log.store.transit.sendsTo(to.Node()), blockBytes(blocks)
	if err := sends.Take(ctx, bytes); err != nil {
		return nil, err
	}
	for i, v := range values {
		blocks[i].Data = make([]byte, v.Size)
		if err := g.readValue(v, blocks[i].Data); err != nil {
			sends.Give(bytes)
			return nil, err
		}
	}
	return t.sendBlocks(ctx, to, blocks, peer.Bulk, func(error) {}), nil
}

// readValue reads the block of an entry's value. Damage to it counts as damage to the entry.
func (g *Group) readValue(v entryValue, block []byte) error {
	h := g.host
	if h.failed() {
		return ErrClosed
	}
	err := h.values.Read(uint32(g.id), v.Ref, block)
	switch {
	case err == nil:
	case !g.log.continues(v.index - 1):
		return raft.ErrLogNotFound // deleted meanwhile, with its file
	case pebble.IsCorruptionError(err):
		h.values.NoteDamaged(g.valueFile(v.Number), err)
		g.noteDamaged(v.index, err)
	default:
		h.fatal(err)
	}
	return err
}

// handleValues answers when the values of a message are on disk.
func (h *Host) handleValues(from peer.NodeID, body []byte, answer reply) {
	g, _, d, err := h.accept(from, body)
	if err != nil {
		answer(nil, err)
		return
	}
	blocks, err := decodeValues(d)
	if err != nil {
		answer(nil, err)
		return
	}
	w := h.values.Begin(uint32(g.id), blocks) // before the next message, which may be their entry
	write := func() {
		err := w.Finish()
		if err != nil {
			h.fatal(err)
		}
		answer(nil, err)
	}
	if run := g.running(); run == nil || !run.spawn(write) {
		w.Abort()
		answer(nil, fmt.Errorf("group %d: %w", g.id, errFrameRefused))
	}
}

// refsOf returns the references of an entry, which may be a stub. It returns raft.ErrLogNotFound if that was deleted.
func (l *groupLog) refsOf(e *raft.Log) (refs []valuefiles.Ref, err error) {
	if valueBytes(e) == 0 {
		return nil, nil
	}
	err = l.withData(e, func(command []byte) error {
		for _, ref := range refsIn(command) {
			refs = append(refs, ref)
		}
		return nil
	})
	return refs, err
}

// pinValues makes sure that [groupLog.claimValues] will succeed for the entries of a request. After a failure there, Raft
// would not know that it has deleted a conflicting end. The caller must release the pins, also after errLacksValue.
func (g *Group) pinValues(entries []*raft.Log) (held pins, _ error) {
	for _, e := range entries {
		if valueBytes(e) == 0 {
			continue
		}
		for _, ref := range refsIn(e.Data) {
			held = append(held, g.host.values.Pin(g.valueFile(ref.Number)))
			if !g.host.values.CanClaim(uint32(g.id), ref) {
				return held, fmt.Errorf("entry %d of group %d: %w", e.Index, g.id, errLacksValue)
			}
		}
	}
	return held, nil
}

// claimValues waits until the values of entries are durable, and keeps them for as long as the log has these.
func (l *groupLog) claimValues(entries []*raft.Log) error {
	for _, e := range entries {
		refs, err := l.refsOf(e)
		if err != nil {
			return err
		}
		for _, ref := range refs {
			if !l.store.values.Claim(uint32(l.group), ref, e.Index) {
				return fmt.Errorf("entry %d of group %d: %w", e.Index, l.group, errLacksValue)
			}
		}
	}
	return nil
}
