package suspects

import (
	"bytes"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/reprise-run/reprise/cluster/internal/lastwords"
	"github.com/reprise-run/reprise/internal/suspicion"
)

// The instances may have been purged, and the activity may never be called again.
func TestOldNamesGoWithoutAChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg, n := Config{FS: vfs.NewMem(), Log: slog.New(slog.DiscardHandler)}, name{Activity: "pay"}
		openNames(cfg, false, time.Now()).change(n, func(r *record, _ time.Time) bool {
			r.Level, r.Held = suspicion.Alone, []suspicion.Task{{Instance: "order-1"}, {Instance: "order-2"}, {Instance: "order-3"}}
			return true
		})
		for _, want := range []bool{true, false} {
			time.Sleep(keepSuspected/2 + time.Second)
			held := openNames(cfg, false, time.Now()).get(n).isHeld()
			file, err := lastwords.Load(cfg.FS, namesFile)
			if err != nil || held != want || bytes.Contains(file, []byte("order-1")) != want {
				t.Errorf("want it held: %v; it is: %v; the file has %s, %v", want, held, file, err)
			}
		}
	})
}
