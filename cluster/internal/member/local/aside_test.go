package local

import (
	"errors"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/reprise-run/reprise/internal/layout"
)

func TestSetAsideSurvivesCrashes(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	disk := vfs.NewCrashableMem()
	var crashes []*vfs.MemFS
	crash := func(errorfs.Op) error {
		killed := vfs.NewMem()
		_, err := vfs.Clone(disk, killed, "/data", "/data")
		crashes = append(crashes, killed, disk.CrashClone(vfs.CrashCloneCfg{}))
		return err
	}
	d, err := OpenDataDir(disk, "/data", "a", false)
	must(err)
	must(errors.Join(makeDir(disk, "/data/raft/log"), makeDir(disk, "/data/raft/aside/1-x")))
	must(d.Update(func(r *Record) { r.Layout = layout.New("c", []layout.Node{{Name: "a"}}, 1).WithReplace("a") }))
	old := d.AsideDir()
	d.fs = errorfs.Wrap(disk, errorfs.InjectorFunc(crash))
	must(errors.Join(d.SetAside(), crash(errorfs.Op{}), d.Close()))

	for i, disk := range crashes {
		has := func(path string) bool { _, err := disk.Stat(path); return err == nil }
		d, err := OpenDataDir(disk, "/data", "a", false)
		must(err)
		if pending := d.Record().Order() != 0; pending != has("/data/raft/log") || pending == has(old+"/log") {
			t.Fatalf("crash %d: pending is %t with\n%s", i, pending, disk)
		} else if pending {
			must(d.SetAside())
		}
		_, dropErr := d.DropAside()
		must(errors.Join(dropErr, d.Close()))
		if has(old) || has("/data/raft/log") || !has("/data/raft/aside/1-x") {
			t.Errorf("crash %d leaves\n%s", i, disk)
		}
	}
}
