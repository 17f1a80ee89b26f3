package raftlog

import (
	"errors"
	"fmt"
	"maps"
	"slices"
)

// checkReplicas compares the log store, the marks and the state store. A damaged replica may
// have lost votes and entries that it has acknowledged, so it must not run. It stays on the
// disk as it is, because it may be the last one: see [Host.replace].
func (h *Host) checkReplicas() error {
	groups, err := h.replicasOnDisk()
	if err != nil {
		return err
	}
	for _, g := range groups {
		if k, _ := h.marks.get(g); k.removed {
			err = h.erase(g)
		} else {
			err = h.checkReplica(g)
		}
		if err != nil {
			return err
		}
	}
	return errors.Join(h.dropForeignState(), h.dropForeignValues())
}

// replicasOnDisk returns the groups that have rows in the log store, or have lost them.
func (h *Host) replicasOnDisk() ([]GroupID, error) {
	groups, err := h.log.groups()
	if err != nil {
		return nil, h.corrupt("log store", err)
	}
	groups = append(groups, h.marks.groups()...)
	slices.Sort(groups)
	return slices.Compact(groups), nil
}

// checkReplica notes what is wrong with a replica, or brings its mark up to date.
func (h *Host) checkReplica(g GroupID) error {
	log, rec, k, err := h.readReplica(g)
	if err != nil {
		return err
	}
	reason := damage(log, rec, k)
	if reason == "" {
		if err := log.replaceMissingValues(); err != nil {
			return err
		}
	}
	switch {
	case log.unborn:
		return h.marks.remove(g, k.server) // no other node knows the replica: it was about to be created
	case reason == "" && k.fits(log):
		h.marks.raise(g, log.held())
		return nil
	case reason == "":
		return h.marks.update(g, func(now *mark) {
			*now = mark{
				server: log.server, term: log.term, voteTerm: log.voteTerm, candidate: string(log.candidate), last: log.held(),
				onlyVoter: k.onlyVoter, others: k.others,
			}
		})
	case k.onlyVoter:
		return onlyReplicaDamaged(g, reason)
	}
	h.damaged[g] = reason
	h.cfg.Logger.Error("replica is damaged and does not run; its group replaces it when it has a leader", "group", g, "server", log.server, "reason", reason)
	return nil
}

// fits reports whether the mark of an intact replica needs no write.
func (k mark) fits(log *groupLog) bool {
	return k.server == log.server && k.term == log.term && k.voteTerm == log.voteTerm && k.candidate == string(log.candidate) && k.last <= log.held()
}

// readReplica reads a replica from the log store, the state store and the marks. If only its
// mark is left, its log is empty.
func (h *Host) readReplica(g GroupID) (*groupLog, record, mark, error) {
	id, err := h.log.identity(g)
	if err != nil {
		return nil, record{}, mark{}, h.corrupt("log store", err)
	}
	rec, err := readRecord(h.state, g)
	if err != nil {
		return nil, record{}, mark{}, h.corrupt("state store", err)
	}
	k, _ := h.marks.get(g)
	log := &groupLog{store: h.log, group: g, server: k.server, failed: h.failed, unborn: k.term == 0 && k.last == 0}
	if id != "" {
		if log, err = openGroupLog(h.log, g, rec.applied, 0, h.failed); err != nil {
			return nil, record{}, mark{}, h.corrupt("log store", err)
		}
	}
	if log.server == "" {
		return nil, record{}, mark{}, h.corrupt("log store", fmt.Errorf("group %d has rows but no identity", g))
	}
	if k.server != log.server {
		// A crash left the mark of a replica that was replaced.
		k = mark{}
	}
	if log.lostValues, log.lostGarbage, err = log.missingValues(h.state, rec.applied); err != nil {
		return nil, record{}, mark{}, h.corrupt("stores", err)
	}
	return log, rec, k, nil
}

// damage says what a replica has lost, or returns "" if nothing is missing.
func damage(log *groupLog, rec record, k mark) string {
	switch held, snapshot := log.held(), log.snapshotIndex(); {
	case log.diverged != "":
		return "it was quarantined: " + log.diverged
	case k.stale != "":
		return k.stale
	case len(log.lostValues) > 0 && !k.onlyVoter: // the rest of its data is all that there is
		return fmt.Sprintf("%d of its files in the folder %s are gone", len(log.lostValues), valuesDir)
	case log.term == 0 && held == 0 && (k.term > 0 || k.last > 0):
		return fmt.Sprintf("its log is gone, but reached %d before", k.last)
	case log.term < k.term:
		return fmt.Sprintf("its term is %d, but was %d before", log.term, k.term)
	case log.voteTerm < k.voteTerm, log.voteTerm == k.voteTerm && string(log.candidate) != k.candidate:
		return fmt.Sprintf("its vote is for %[2]q in term %[1]d, but was for %[4]q in term %[3]d before", log.voteTerm, log.candidate, k.voteTerm, k.candidate)
	case held < k.last:
		return fmt.Sprintf("its log ends at %d, but reached %d before", held, k.last)
	case log.first > snapshot+1:
		return fmt.Sprintf("its log begins at %d, but its snapshot ends at %d", log.first, snapshot)
	case rec.applied < snapshot:
		return fmt.Sprintf("its state ends at %d, but its snapshot at %d", rec.applied, snapshot)
	case rec.applied > max(held, log.ingested):
		return fmt.Sprintf("its state ends at %d, but its log at %d", rec.applied, held)
	}
	return ""
}

func onlyReplicaDamaged(g GroupID, reason string) error {
	return fmt.Errorf(`the only replica of group %d is damaged: %s: %w. Nothing was changed. Restore a backup, or continue with what is left: see "reprise recover --help"`, g, reason, ErrCorrupt)
}

// Damaged returns the groups whose replica does not run, with the reason: it is damaged, or in
// quarantine. Nothing of it was deleted.
func (h *Host) Damaged() map[GroupID]string {
	if h.files.retired.Load() {
		all := make(map[GroupID]string)
		for _, g := range h.Groups() {
			all[g] = "its node has a damaged file"
		}
		return all
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	return maps.Clone(h.damaged)
}

// setDamaged notes why a replica does not run. Empty: it may run.
func (h *Host) setDamaged(g GroupID, reason string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if reason == "" {
		delete(h.damaged, g)
		return
	}
	h.damaged[g] = reason
}

// dropForeignState deletes the state of groups that have no replica here. Versions before the
// marks knew removed replicas could leave it.
func (h *Host) dropForeignState() error {
	it, err := h.state.NewIter(nil)
	if err != nil {
		return h.corrupt("state store", err)
	}
	groups, err := groupsOf(it)
	if err = errors.Join(err, it.Close()); err != nil {
		return h.corrupt("state store", err)
	}
	for _, g := range groups {
		if _, ok := h.marks.get(g); ok || g == journalGroup {
			continue
		}
		if err := h.wipeState(g); err != nil {
			return err
		}
	}
	return nil
}

// noteDamaged handles an entry that a follower needs, and whose data is damaged. If the state lacks it too, the
// replicas of the node stop.
func (g *Group) noteDamaged(index uint64, err error) {
	if index > g.machine.record().applied {
		g.host.fatal(err)
	} else if known := g.damagedAt.Load(); index > known && g.damagedAt.CompareAndSwap(known, index) {
		g.host.cfg.Logger.Error("found a damaged log entry; followers that lack it get a snapshot; check the disk", "group", g.id, "index", index, "error", err)
	}
}

// dropDamaged works towards a log that begins after its damaged entry, so that Raft sends a snapshot instead.
// The flusher calls it in each round.
func (g *Group) dropDamaged() error {
	index, run := g.damagedAt.Load(), g.running()
	g.log.mu.RLock()
	first, last, snapshot := g.log.first, g.log.last, g.log.snapshotIndex()
	g.log.mu.RUnlock()
	switch {
	case run == nil || first == 0 || index < first:
		return nil
	case index == last: // a log keeps its last entry
		run.apply(encodeBarrier()) // if it is refused, this replica does not lead, and sends nothing
		return nil
	case index > snapshot:
		return g.snapshot()
	}
	select {
	case g.lifecycle <- struct{}{}:
		defer func() { <-g.lifecycle }()
	default:
		return nil // other groups must not wait for an install
	}
	if g.running() != run {
		return nil
	}
	return g.log.truncate(index)
}
