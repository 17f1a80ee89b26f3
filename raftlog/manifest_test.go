package raftlog

import (
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// A power cut may keep any of the files that are new in a directory.
func TestPowerCutKeepsTheManifestOfAMarker(t *testing.T) {
	disk, markers := vfs.NewCrashableMem(), 0
	cutPower := func(op int64) {
		for seed := range uint64(32) {
			kept := disk.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 50, RNG: rand.New(rand.NewPCG(seed, 0))})
			names, err := kept.List("")
			if err != nil {
				t.Error(err)
			}
			for _, name := range names {
				if _, number, isMarker := strings.Cut(name, ".MANIFEST"); isMarker {
					markers++
					if _, err := kept.Stat("MANIFEST" + number); err != nil {
						t.Errorf("before operation %d: %s is there, but: %v", op, name, err)
					}
				}
			}
		}
	}
	fs := &diskFS{FS: &countingFS{FS: disk, at: cutPower}, stall: time.Hour, fatal: func(err error) { t.Error(err) }}
	db, err := pebble.Open("", &pebble.Options{FS: fs, FormatMajorVersion: storeFormat, DisableWAL: true})
	if err != nil {
		t.Fatal(err)
	}
	if err := db.Close(); err != nil || markers == 0 {
		t.Errorf("saw %d markers; error: %v", markers, err)
	}
}
