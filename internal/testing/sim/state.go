//go:build long

package sim

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/wholenode"
	"github.com/reprise-run/reprise/internal/valuefiles"
	"github.com/reprise-run/reprise/partition"
)

// reader implements partition.Reader for a state store.
type reader struct {
	store  pebble.Reader
	values *valuefiles.Files
}

// Get implements partition.Reader.
func (r reader) Get(key []byte) ([]byte, error) { return r.values.Get(r.store, key) }

// Scan implements partition.Reader.
func (r reader) Scan(from, to []byte, fn func(key, value []byte) bool) error {
	it, err := r.values.NewIter(r.store, &pebble.IterOptions{LowerBound: from, UpperBound: to, SkipPoint: valuefiles.IsOwnerKey})
	if err != nil {
		return err
	}
	for it.First(); it.Valid(); it.Next() {
		if value, err := it.Value(); err != nil || !fn(it.Key(), value) {
			break
		}
	}
	return errors.Join(it.Error(), it.Close())
}

// checkReplicas waits until the replicas of each partition are equal byte for byte (G3). Then it checks
// the invariants of the state.
func (l *workload) checkReplicas() {
	for p := uint32(1); p <= l.world.partitions; p++ {
		if problem := l.equalReplicas(p); problem != "" {
			l.complain("G3: partition %d: %s", p, problem)
			continue
		}
		violations, err := l.violations(p)
		if err != nil {
			l.complain("check partition %d: %v", p, err)
		}
		for _, v := range violations {
			l.complain("invariant of partition %d: %s", p, v)
		}
	}
}

// violations returns the broken invariants of a partition.
func (l *workload) violations(p uint32) ([]partition.Violation, error) {
	state, err := l.state(p)
	if err != nil {
		return nil, err
	}
	return partition.Check(state, p)
}

// holders returns the nodes that have a replica of a partition. If there are more than three nodes, some
// have none.
func (l *workload) holders(p uint32) (all []*wholenode.Node, names []string, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	d, err := l.world.running(0).Describe(ctx)
	if err != nil {
		return nil, nil, err
	}
	for _, x := range d.Partitions {
		for _, r := range x.Replicas {
			for i, n := range l.world.nodes {
				if x.ID == p && r.Node == string(n.name) {
					all, names = append(all, l.world.running(i)), append(names, string(n.name))
				}
			}
		}
	}
	if len(all) == 0 {
		return nil, nil, fmt.Errorf("no node has a replica of partition %d", p)
	}
	return all, names, nil
}

// state returns a replica's state of a partition.
func (l *workload) state(p uint32) (reader, error) {
	all, _, err := l.holders(p)
	if err != nil {
		return reader{}, err
	}
	return reader{all[0].State(), all[0].Values()}, nil
}

func (l *workload) equalReplicas(p uint32) string {
	problem := "the replicas were never compared"
	for deadline := time.Now().Add(healTime); time.Now().Before(deadline); time.Sleep(time.Second) {
		var first []byte
		all, names, err := l.holders(p)
		if err != nil {
			problem = err.Error()
			continue
		}
		problem = ""
		for i, n := range all {
			state, err := dump(n, p)
			if err != nil {
				return err.Error()
			}
			if i == 0 {
				first = state
			} else if !bytes.Equal(first, state) {
				problem = fmt.Sprintf("replica %s differs from %s: %s", names[i], names[0], l.describe(p))
			}
		}
		if problem == "" {
			return ""
		}
	}
	return problem
}

// checkSystemGroup changes the layout. Partitions go on without the system group, so nothing else would miss it.
func (l *workload) checkSystemGroup() {
	ctx, cancel := context.WithTimeout(context.Background(), healTime)
	defer cancel()
	settings := &history.HubSettings{Retain: history.Retention{Completed: time.Hour}}
	for {
		asking, cancel := context.WithTimeout(ctx, 10*time.Second)
		err := l.world.running(0).SetTaskHub(asking, "unused", settings)
		if cancel(); err == nil {
			return
		}
		if !pause(ctx, time.Second) {
			l.complain("the layout cannot be changed %v after the last fault: %v", healTime, err)
			return
		}
	}
}

// checkLanes waits until all messages between partitions are received, and deleted by their senders (G9).
func (l *workload) checkLanes() {
	problem := "the lanes were never checked"
	for deadline := time.Now().Add(healTime); problem != "" && time.Now().Before(deadline); time.Sleep(time.Second) {
		var err error
		if problem, err = l.unsettledLane(); err != nil {
			l.complain("check lanes: %v", err)
			return
		}
	}
	if problem != "" {
		l.complain("G9: %v after the last fault: %s", healTime, problem)
	}
}

// unsettledLane describes a lane with unfinished messages, or returns "".
func (l *workload) unsettledLane() (string, error) {
	for p := uint32(1); p <= l.world.partitions; p++ {
		r, err := l.state(p)
		if err != nil {
			return "", err
		}
		lanes, err := partition.ReadOutLanes(r, p)
		if err != nil {
			return "", err
		}
		for to, out := range lanes {
			left := 0
			err := partition.ReadOutbox(r, p, to, 0, func(uint64, []byte, int) bool { left++; return true })
			if err != nil {
				return "", err
			}
			there, err := l.state(to)
			if err != nil {
				return "", err
			}
			in, err := partition.ReadInLane(there, to, p)
			if err != nil {
				return "", err
			}
			if left > 0 || to != p && in.Received != out.Next-1 {
				return fmt.Sprintf("lane from partition %d to %d: %d messages sent, %d received, %d not deleted", p, to, out.Next-1, in.Received, left), nil
			}
		}
	}
	return "", nil
}

// dump returns all keys and values of a partition on a node.
func dump(n *wholenode.Node, p uint32) ([]byte, error) {
	from := binary.BigEndian.AppendUint32(nil, p)
	to := binary.BigEndian.AppendUint32(nil, p+1)
	var all []byte
	err := reader{n.State(), n.Values()}.Scan(from, to, func(key, value []byte) bool {
		all = binary.AppendUvarint(all, uint64(len(key)))
		all = append(all, key...)
		all = binary.AppendUvarint(all, uint64(len(value)))
		all = append(all, value...)
		return true
	})
	return all, err
}

// describe describes the replicas of a partition, for people.
func (l *workload) describe(p uint32) string {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	d, err := l.world.running(0).Describe(ctx)
	if err != nil {
		return err.Error()
	}
	for _, x := range d.Partitions {
		if x.ID == p {
			return fmt.Sprintf("%+v", x)
		}
	}
	return "the cluster does not know the partition"
}
