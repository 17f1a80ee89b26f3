//go:build long

package nodetest

import (
	"compress/gzip"
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster"
)

// restoreOld starts a cluster from a backup in testdata/backups. These hold states that today's code must read, but
// cannot write. Release 0.6 wrote them in a bubble, with edition 0 and at the format level in their names.
func (w *testCluster) restoreOld(name string, nodes ...string) {
	w.t.Helper()
	f, err := os.Open(filepath.Join("testdata", "backups", name+".json.gz"))
	if err != nil {
		w.t.Fatal(err)
	}
	defer f.Close()
	var stored struct {
		Time        time.Time
		FormatLevel int
		Settings    []byte
		Partitions  []cluster.CutPartition
		Rows        map[uint32][][2][]byte // keys and values, by partition
	}
	z, err := gzip.NewReader(f)
	if err == nil {
		err = json.NewDecoder(z).Decode(&stored)
	}
	if err != nil {
		w.t.Fatalf("read the backup %s: %v", name, err)
	}
	time.Sleep(time.Until(stored.Time)) // simulated
	first := w.restore(nodes[0], cluster.RestoreSource{
		FormatLevel: stored.FormatLevel, Settings: stored.Settings, Partitions: stored.Partitions,
		Rows: func(_ context.Context, partition uint32, row func(key, value []byte) error) error {
			for _, r := range stored.Rows[partition] {
				if err := row(r[0], r[1]); err != nil {
					return err
				}
			}
			return nil
		},
	})
	for _, node := range nodes[1:] {
		w.start(node, 0)
	}
	w.ready()
	w.eventually(first, "all nodes vote and lead", func(d api.Cluster) bool { return allVote(d, len(nodes)) && spreadAsPreferred(d) })
}
