package raftlog

import (
	"encoding/binary"
	"errors"
	"fmt"
)

// A damaged replica may have forgotten votes and entries that it acknowledged. So it must
// never vote again under its ID. But it may be the last replica of its group. So it stays as
// it is until a leader of the group asks this node for a replica. A majority has elected that
// leader, and has everything that was acknowledged.
//
// Then a new replica takes its place, with a new ID and without a vote. It takes over what the
// old one has: log and state are a correct beginning of the group's. To the group it is a
// new member that happens to know something already.
//
// Three kinds of replicas may be no correct beginning: one whose state differs from the
// group's, one from before a recovery of the group, and one on an old copy of a disk. The last
// one may have led before anyone noticed, alone or with other old copies. The new replica
// begins empty, and the old one is set aside. That also happens if files of values are gone.

// Create creates this node's replica of a group and returns its ID. If there is a replica
// already, it returns the ID of that one. A new replica is empty and has no vote until it
// is added to the group. It is on disk when Create returns.
func (h *Host) Create(g GroupID) (ServerID, error) {
	defer h.claim(g)()
	if h.ended() {
		return "", ErrClosed
	}
	id, err := h.identity(g)
	if err != nil || id != "" {
		return id, err
	}
	id = newServerID(h.cfg.Self, "")
	return id, h.log.create(g, id)
}

// CreateIn is Create on the request of the group's leader, which belongs to a lineage. It
// replaces a replica that is damaged, or in quarantine, or older than the lineage. The one that
// it returns may belong to a newer lineage: see [ServerID.Lineage]. A replaced replica was
// stopped, and must be started again.
func (h *Host) CreateIn(g GroupID, lineage Lineage) (ServerID, error) {
	defer h.claim(g)()
	if h.ended() {
		return "", ErrClosed
	}
	id, err := h.identity(g)
	if err != nil {
		return "", err
	}
	switch reason := h.Damaged()[g]; {
	case id == "":
		id = newServerID(h.cfg.Self, lineage)
		return id, h.log.create(g, id)
	case id.Lineage().Generation() < lineage.Generation():
		return h.replace(g, lineage, fmt.Sprintf("its group was recovered without it and continues as lineage %s", lineage))
	case id.Lineage() == lineage && reason != "":
		return h.replace(g, lineage, reason)
	}
	return id, nil
}

// identity returns the ID of this node's replica, even if only its mark is left. It is "" if
// there is none.
func (h *Host) identity(g GroupID) (ServerID, error) {
	id, err := h.log.identity(g)
	if err != nil || id != "" {
		return id, err
	}
	k, _ := h.marks.get(g)
	return k.server, nil
}

// replace puts a new replica in the place of one that must not vote again. Call it with the
// group claimed.
func (h *Host) replace(g GroupID, lineage Lineage, reason string) (ServerID, error) {
	h.halt(g)
	log, rec, k, err := h.readReplica(g)
	if err != nil {
		return "", err
	}
	id := newServerID(h.cfg.Self, lineage)
	if log.diverged == "" && k.stale == "" && len(log.lostValues) == 0 && log.server.Lineage() == lineage {
		err = log.changeID(rec, id)
	} else {
		err = h.replaceByEmpty(log, rec, id)
	}
	if err != nil {
		return "", fmt.Errorf("replace replica of group %d: %w", g, err)
	}
	h.setDamaged(g, "")
	h.cfg.Logger.Warn("replaced a replica", "group", g, "server", log.server, "by", id, "reason", reason)
	return id, nil
}

// changeID gives a replica a new ID, without a vote. It keeps the log if that joins the state.
func (l *groupLog) changeID(rec record, id ServerID) error {
	l.store.truncated.forget(l.group)
	b := l.store.db.NewBatch()
	defer b.Close()
	err := errors.Join(
		b.Set(rowKey(l.group, rowIdentity), append([]byte{rowVersion}, id...), nil),
		b.Delete(rowKey(l.group, rowVote), nil),
	)
	held := l.held()
	if !l.joins(rec) {
		held = 0
		err = errors.Join(err,
			b.Delete(rowKey(l.group, rowSnapshot), nil),
			b.DeleteRange(rowKey(l.group, rowEntry), rowKey(l.group, rowEntry+1), nil),
		)
	}
	if rec.applied > held {
		row := binary.BigEndian.AppendUint64([]byte{rowVersion}, rec.applied)
		err = errors.Join(err, b.Set(rowKey(l.group, rowIngested), row, nil))
	}
	if err != nil {
		return err
	}
	if err := l.store.commit(b); err != nil {
		return err
	}
	// After a crash here, Open ignores the mark, which has another ID.
	return l.store.marks.update(l.group, func(k *mark) { *k = mark{server: id, term: l.term, last: held, others: k.others} })
}

// joins reports whether log, snapshot and state have no gap between them.
func (l *groupLog) joins(rec record) bool {
	snapshot := l.snapshotIndex()
	return l.first <= snapshot+1 && rec.applied >= snapshot
}

// replaceByEmpty sets a replica aside, and creates an empty one in its place.
func (h *Host) replaceByEmpty(log *groupLog, rec record, id ServerID) error {
	if rec.applied > 0 || log.held() > 0 {
		if err := h.aside.add(log.group, log.server); err != nil {
			return err
		}
	}
	if err := h.wipeState(log.group); err != nil {
		return err
	}
	return h.log.create(log.group, id)
}
