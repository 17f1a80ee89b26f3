package raftlog

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/hashicorp/raft"
	"github.com/klauspost/compress/s2"

	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/internal/valuefiles"
	"github.com/reprise-run/reprise/raftlog/internal/flow"
)

const (
	// snapshotBlockBytes is the approximate size of a block. A large row can exceed it.
	snapshotBlockBytes = 256 << 10
	// snapshotWindow is how many blocks of a stream may be unanswered, and snapshotWindowBytes bounds their size.
	snapshotWindow      = 256
	snapshotWindowBytes = 16 << 20
	// snapshotSenders is how many snapshots a host sends at a time.
	snapshotSenders = 2
	// blockTimeout is for one block, installTimeout for the install at the end.
	blockTimeout   = 30 * time.Second
	installTimeout = 2 * time.Minute
	// resumePatience is how long a stream waits for a follower that does not answer. Other snapshots may wait for it.
	resumePatience = 2 * time.Minute
)

var errLogCut = errors.New("the entries after the snapshot were deleted")

// sendSnapshot streams this replica's state to a follower that needs entries which were
// deleted. It sends what is applied now, which may be newer than the index in the metadata.
// The group's record is one of the rows.
//
// The stream reads from one iterator, which shows one consistent state. A Pebble snapshot
// would do the same, but has restrictions on excises of other groups.
func (t *transport) sendSnapshot(id raft.ServerID, args *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse) error {
	g := t.run.group
	s := &snapshotSender{transport: t, target: id, offer: offer{
		stream: rand.Uint64(), term: args.Term,
		index: args.LastLogIndex, indexTerm: args.LastLogTerm,
		configurationIndex: args.ConfigurationIndex, configuration: args.Configuration,
	}}
	s.update(func(m *match) { m.enter(stageWaiting) })
	select {
	case g.host.senders <- struct{}{}:
	case <-t.run.ctx.Done():
		return ErrClosed
	}
	defer func() { <-g.host.senders }()
	if err := s.holdLog(); err != nil {
		return err
	}
	v, err := s.send()
	if err != nil {
		err = fmt.Errorf("send snapshot of group %d to %s: %w", g.id, ServerID(id).Node(), err)
	}
	if resp.Term, resp.Success = v.term, v.has; v.has {
		g.noteMatch(ServerID(id), args.Term, logEnd{args.LastLogTerm, args.LastLogIndex})
	}
	s.update(func(m *match) {
		if m.failure = err; v.has {
			m.enter(stageLog)
			return
		}
		m.enter(stageWaiting)
		m.failed = time.Now()
		if s.blocks > 0 {
			m.broken++
		}
	})
	return err
}

// offerUnasked offers the newest snapshot to a follower although Raft did not ask for that.
// Only [Faults.OfferSnapshot] uses it.
func (t *transport) offerUnasked(id raft.ServerID, term uint64) {
	g := t.run.group
	have, err := snapshotStore{g}.List()
	if err != nil || len(have) == 0 || t.awaitReachable(ServerID(id), term) != nil {
		return
	}
	m := have[0]
	err = t.sendSnapshot(id, &raft.InstallSnapshotRequest{
		SnapshotVersion: m.Version, Term: term, LastLogIndex: m.Index, LastLogTerm: m.Term,
		Configuration: raft.EncodeConfiguration(m.Configuration), ConfigurationIndex: m.ConfigurationIndex,
	}, &raft.InstallSnapshotResponse{})
	if err != nil {
		g.host.cfg.Logger.Debug("could not send an unasked snapshot", "group", g.id, "to", id, "error", err)
	}
}

// snapshotSender sends one snapshot. It repeats what a broken connection has lost; the receiver ignores duplicates.
type snapshotSender struct {
	*transport
	target raft.ServerID
	offer  offer

	window     flow.Window
	compressed []byte // a buffer
	blocks     uint32
	rows       uint64
	measured   time.Time
}

func (s *snapshotSender) update(change func(*match)) {
	s.run.group.progress.update(ServerID(s.target), s.offer.term, change)
}

// holdLog makes the group keep the entries after the snapshot.
func (s *snapshotSender) holdLog() error {
	select {
	case s.run.group.lifecycle <- struct{}{}:
		defer func() { <-s.run.group.lifecycle }()
	case <-s.run.ctx.Done():
		return ErrClosed
	}
	if err := s.useless(); err != nil {
		return err
	}
	s.update(func(m *match) {
		m.enter(stageSnapshot)
		m.snapshot = s.offer.index
	})
	return nil
}

// useless returns why the snapshot would no longer help, or nil.
func (s *snapshotSender) useless() error {
	if !s.run.group.log.continues(s.offer.index) {
		return errLogCut
	}
	return s.checkLeads(ServerID(s.target), s.offer.term)
}

func (s *snapshotSender) send() (verdict, error) {
	begin, timeout := encodeOffer(s.frame(s.target), s.offer), s.run.group.host.cfg.RequestTimeout
	v, err := s.ask(methodBegin, begin, timeout)
	if err != nil || !v.want {
		return v, err
	}
	s.moved()
	if err := s.stream(); err != nil {
		return verdict{}, err
	}
	v, err = s.ask(methodFinish, encodeFinish(s.frame(s.target), s.offer.stream, s.blocks, s.rows), installTimeout)
	if err != nil { // perhaps it has installed the snapshot, and only the answer was lost
		if again, failed := s.ask(methodBegin, begin, timeout); failed == nil && again.has {
			return again, nil
		}
	}
	return v, err
}

func (s *snapshotSender) moved() { s.update(func(m *match) { m.moved = time.Now() }) }

// ask sends a request. It repeats it if there are blocks to lose.
func (s *snapshotSender) ask(m peer.Method, body []byte, timeout time.Duration) (verdict, error) {
	for {
		answer, err := s.call(s.target, m, peer.Normal, body, timeout)
		if err == nil {
			return decodeVerdict(answer)
		}
		if s.blocks > 0 {
			err = s.resume(err)
		}
		if err != nil {
			return verdict{}, err
		}
	}
}

// resume waits until a request that has failed can be sent again. It returns an error if the stream cannot go on.
func (s *snapshotSender) resume(failure error) error {
	id := ServerID(s.target)
	transient := errors.Is(failure, peer.ErrUnreachable) || errors.Is(failure, peer.ErrBusy) || errors.Is(failure, context.DeadlineExceeded)
	for transient && time.Since(s.run.group.progress.get(id).moved) < resumePatience && s.run.sleep(unreachablePoll) {
		if err := s.useless(); err != nil || s.network.Connected(id.Node()) {
			return err
		}
	}
	return failure
}

// stream sends the rows of the group in blocks, and returns when the follower has all of them.
func (s *snapshotSender) stream() error {
	g, cfg := s.run.group, s.run.group.host.cfg
	s.window = flow.Window{MaxRequests: snapshotWindow, MaxBytes: int(min(cfg.TransitBytes/4, snapshotWindowBytes)), Recover: s.resume}
	it, err := g.host.groupIter(g.id)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(s.run.ctx)
	defer cancel()
	var rows []byte
	for it.First(); it.Valid() && err == nil; {
		if len(rows) == 0 {
			s.measure(it.Key())
		}
		value, failed := it.Value()
		if failed != nil {
			break // it.Error returns it too
		}
		rows = appendBytes(appendBytes(rows, it.Key()), value)
		s.rows++
		if !it.Next() || len(rows) >= snapshotBlockBytes {
			rows, err = rows[:0], s.sendBlock(ctx, rows)
		}
	}
	if err := errors.Join(it.Error(), it.Close()); err != nil {
		if !pebble.IsCorruptionError(err) { // the follower drops an unfinished stream, and an intact leader needs this vote
			g.host.fatal(fmt.Errorf("read state of group %d: %w", g.id, err))
		}
		return err
	}
	if err != nil {
		return err
	}
	return s.window.Wait()
}

// measure notes, once a second, how much of the state comes before and after a key.
func (s *snapshotSender) measure(key []byte) {
	if time.Since(s.measured) < time.Second {
		return
	}
	s.measured = time.Now()
	g := s.run.group
	done, left := g.host.stateBytes(groupStart(g.id), key), g.host.stateBytes(key, groupEnd(g.id))
	if rows := done + left; rows > 0 { // as if the values were spread like the rows
		scale := float64(g.wholeStateBytes()) / float64(rows)
		done, left = int64(float64(done)*scale), int64(float64(left)*scale)
	}
	s.update(func(m *match) {
		m.doneBytes = done
		m.forecast.Note(left)
	})
}

// sendBlock sends a copy of rows. It waits for the throttle, and for room in the window.
func (s *snapshotSender) sendBlock(ctx context.Context, rows []byte) error {
	//lint:ignore SA1019 S2 is a part of the format
	s.compressed = s2.Encode(s.compressed[:cap(s.compressed)], rows)
	rows = s.compressed
	body := seal(append(beginBlock(s.frame(s.target), s.offer.stream, s.blocks, len(rows)+32), rows...))
	s.blocks++
	if !s.run.sleep(s.run.group.host.throttle.Delay(len(body))) {
		return ErrClosed
	}
	return s.window.Send(len(body), func(done func(error)) {
		if err := s.useless(); err != nil {
			done(err)
			return
		}
		ctx, cancel := context.WithTimeout(ctx, blockTimeout)
		s.network.Request(ctx, ServerID(s.target).Node(), methodS2Block, peer.Bulk, body, func(answer []byte, err error) {
			cancel()
			if err == nil && string(answer) == sendAgain {
				err = peer.ErrBusy
				s.run.group.host.throttle.Delay(len(body)) // later blocks wait for the repetition
			}
			if err == nil {
				s.moved()
			}
			done(err)
		})
	})
}

// beginBlock begins a block: stream ID (8) and number of the block, from 0 (4). The rows
// follow, each with length and bytes of key and value. With methodS2Block they are one block of S2.
func beginBlock(f frame, stream uint64, number uint32, size int) []byte {
	b := binary.BigEndian.AppendUint64(f.begin(size), stream)
	return binary.BigEndian.AppendUint32(b, number)
}

// encodeFinish encodes the end of a stream: its ID (8), number of blocks (4), number of
// rows (8).
func encodeFinish(f frame, stream uint64, blocks uint32, rows uint64) []byte {
	b := binary.BigEndian.AppendUint64(f.begin(32), stream)
	b = binary.BigEndian.AppendUint32(b, blocks)
	return seal(binary.BigEndian.AppendUint64(b, rows))
}

// groupIter returns an iterator over the rows of a group that all replicas have.
func (h *Host) groupIter(g GroupID) (*valuefiles.Iterator, error) {
	h.streams <- struct{}{}
	defer func() { <-h.streams }()
	return h.groupIterLocked(g)
}

// groupIterLocked is groupIter for a caller that holds h.streams.
func (h *Host) groupIterLocked(g GroupID) (*valuefiles.Iterator, error) {
	return h.values.NewIter(h.state, &pebble.IterOptions{LowerBound: groupStart(g), UpperBound: groupEnd(g), SkipPoint: valuefiles.IsOwnerKey})
}
