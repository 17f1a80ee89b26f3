package raftlog

import (
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
)

func TestSyncOfATableCoversItsBuffer(t *testing.T) {
	for name, sync := range map[string]func(vfs.File) error{
		"Sync":     vfs.File.Sync,
		"SyncData": vfs.File.SyncData,
		"SyncTo":   func(f vfs.File) error { _, err := f.SyncTo(4); return err },
	} {
		t.Run(name, func(t *testing.T) {
			f := &syncedLength{}
			table := newTableFile(f)
			if _, err := table.Write([]byte("rows")); err != nil || f.written != 0 {
				t.Fatalf("%d bytes were written at once; error: %v", f.written, err)
			}
			if err := sync(table); err != nil || f.synced != 4 {
				t.Errorf("%d of 4 bytes were synced; error: %v", f.synced, err)
			}
		})
	}
}

type syncedLength struct {
	vfs.File
	written, synced int
}

func (f *syncedLength) Write(p []byte) (int, error) { f.written += len(p); return len(p), nil }
func (f *syncedLength) Sync() error                 { f.synced = f.written; return nil }
func (f *syncedLength) SyncData() error             { return f.Sync() }
func (f *syncedLength) SyncTo(int64) (bool, error)  { return true, f.Sync() }
