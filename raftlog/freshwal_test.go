package raftlog

import (
	"bytes"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
)

func TestZerosAheadNeverCoverRecords(t *testing.T) {
	fs := &diskFS{FS: vfs.Default, stall: time.Hour, fatal: func(err error) { t.Error(err) }}
	name := filepath.Join(t.TempDir(), "000001.log")
	f, err := fs.Create(name, walCategory)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	random := rand.New(rand.NewPCG(1, 2))
	var want []byte
	sizes := make(map[int]bool)
	for i := range 200 {
		record := bytes.Repeat([]byte{byte(i + 1)}, 1+random.IntN(2*pageBytes))
		want = append(want, record...)
		if _, err := f.Write(record); err != nil {
			t.Fatal(err)
		}
		got, err := os.ReadFile(name)
		if err != nil || !bytes.Equal(bytes.TrimRight(got, "\x00"), want) {
			t.Fatalf("after record %d, the file does not have the records and then zeros; error: %v", i, err)
		}
		sizes[len(got)] = true
	}
	if len(sizes) > 60 {
		t.Errorf("the file grew with %d of 200 records", len(sizes))
	}
}
