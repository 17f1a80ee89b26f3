//go:build long

package sim

import (
	"context"
	"errors"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/partition"
)

// keepRecordedMessages makes a restore into other partitions keep all messages of the outboxes, also those that
// their receivers had recorded. For that, it sets each receiver back to before the first message that the sender has.
func keepRecordedMessages(to cluster.RestoreConfig, from *cluster.RestoreSource) (err error) {
	if to.Partitions == len(from.Partitions) {
		return nil
	}
	db, err := pebble.Open("", &pebble.Options{FS: vfs.NewMem()})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, db.Close()) }()
	state, rows := db.NewIndexedBatch(), from.Rows
	for _, p := range from.Partitions {
		if err := rows(context.Background(), p.ID, func(key, value []byte) error { return state.Set(key, value, nil) }); err != nil {
			return err
		}
	}
	changed := mapStore{rows: map[string][]byte{}}
	for _, sender := range from.Partitions {
		for _, receiver := range from.Partitions {
			err := partition.ReadOutbox(reader{store: state}, sender.ID, receiver.ID, 0, func(first uint64, _ []byte, _ int) bool {
				partition.SetInLane(changed, receiver.ID, sender.ID, partition.InLane{Received: first - 1})
				return false
			})
			if err != nil {
				return err
			}
		}
	}
	from.Rows = func(ctx context.Context, p uint32, row func(key, value []byte) error) error {
		return rows(ctx, p, func(key, value []byte) error {
			if other, ok := changed.rows[string(key)]; ok {
				value = other
			}
			return row(key, value)
		})
	}
	return state.Close()
}

// mapStore is a store that only collects the rows that are set.
type mapStore struct {
	partition.Store
	rows map[string][]byte
}

func (s mapStore) Set(key, value []byte) { s.rows[string(key)] = value }
