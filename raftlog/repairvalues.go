package raftlog

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"syscall"

	"github.com/cockroachdb/pebble/v2"
	"github.com/hashicorp/raft"

	"github.com/reprise-run/reprise/internal/errno"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/internal/valuefiles"
)

// A reference has the place and the checksum of its value. So unlike a table, a damaged file of values can be repaired: the
// replica fetches each bad value from another one, and writes it to its old place.

var errNoCopy = errors.New("no other replica has sent the value")

// valueRepairs repairs the files of a host, and helps other hosts to repair theirs.
type valueRepairs struct {
	host *Host
	// badSectors are the files that no repair reads again, because each such read may take seconds.
	badSectors []valuefiles.File
}

// repairAll repairs the damaged files of the groups that run. Only one goroutine may call it.
func (v *valueRepairs) repairAll() (failed error) {
	h := v.host
	damaged := h.DamagedFiles()
	if len(damaged) == 0 {
		return nil
	}
	for _, id := range h.values.All() {
		g, path := h.group(GroupID(id.Group)), h.values.Path(id)
		if g == nil || !slices.Contains(damaged, path) || slices.Contains(v.badSectors, id) {
			continue
		}
		run, done := g.running(), make(chan error, 1)
		if run == nil || !run.spawn(func() { done <- run.repairFile(id) }) { // so the replica is not removed meanwhile
			continue
		}
		if err := <-done; err != nil {
			if errno.Is(err, syscall.EIO) {
				v.badSectors = append(v.badSectors, id)
			}
			failed = errors.Join(failed, fmt.Errorf("repair %s: %w", path, err))
			continue
		}
		h.files.forget(h.files.nameOf(path))
		h.cfg.Logger.Warn("a damaged file has all needed values again; check the disk of this node", "file", path)
	}
	return failed
}

// repairFile returns nil if the file has all values that rows or entries refer to.
func (r *raftRun) repairFile(id valuefiles.File) error {
	h := r.group.host
	defer h.values.Pin(id)()
	// The log comes first, because its values move on into the state.
	logged, err := h.log.valuesOf(r.group.id, 0, math.MaxUint64)
	if err != nil {
		return err
	}
	keys, err := valuefiles.Referred(h.state, id)
	if err != nil {
		return err
	}
	for _, v := range logged {
		if v.Number == id.Number && keys[v.Ref] == nil {
			keys[v.Ref] = nil
		}
	}
	for ref, key := range keys {
		err := h.values.Read(id.Group, ref, make([]byte, ref.Size))
		if pebble.IsCorruptionError(err) && !errno.Is(err, syscall.EIO) { // a disk with bad sectors must be replaced
			err = r.repairValue(ref, key)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (r *raftRun) repairValue(ref valuefiles.Ref, key []byte) error {
	g, failed := r.group, errNoCopy
	for _, member := range serversOf(r.raft.GetConfiguration().Configuration()) {
		if member.ID == g.log.server {
			continue
		}
		to := raft.ServerID(member.ID)
		request := seal(append(ref.AppendTo(r.transport.frame(to).begin(valuefiles.RefBytes+len(key))), key...))
		data, err := r.transport.call(to, methodFetch, peer.Bulk, request, g.host.cfg.RequestTimeout)
		if err != nil || !ref.Fits(data) {
			failed = errors.Join(failed, err)
			continue
		}
		if err := g.host.values.Begin(uint32(g.id), []valuefiles.Block{{Ref: ref, Data: data}}).Finish(); err != nil {
			g.host.fatal(err)
			return err
		}
		g.host.cfg.Logger.Info("fetched a damaged value from another replica", "group", g.id, "from", member.ID)
		return nil
	}
	return failed
}

// handleFetch answers with the block of a value, or with nothing. The request has the reference, and perhaps a key.
func (v *valueRepairs) handleFetch(from peer.NodeID, body []byte, answer reply) {
	h := v.host
	g, _, d, err := h.accept(from, body)
	if err != nil {
		answer(nil, err)
		return
	}
	ref, ok := valuefiles.RefIn(d.take(valuefiles.RefBytes))
	if !ok || int(ref.Size) > valuefiles.MaxBlockBytes(MaxEntryBytes) {
		answer(nil, errMalformed)
		return
	}
	key := slices.Clone(d.b)
	if run := g.running(); run == nil || !run.spawn(func() { answer(h.values.CopyOf(h.state, uint32(g.id), ref, key)) }) {
		answer(nil, fmt.Errorf("group %d: %w", g.id, errFrameRefused))
	}
}
