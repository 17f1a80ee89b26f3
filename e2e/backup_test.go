//go:build long

package e2e

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise/backup"
	"github.com/reprise-run/reprise/internal/testing/dose"
)

// acked returns the orders that are acknowledged so far.
func (l *load) acked() map[string]bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	all := map[string]bool{}
	for _, s := range l.starts {
		if s.acked {
			all[s.order.ID] = true
		}
	}
	return all
}

// TestBackup backs up a cluster under load, while a node is killed, too. Then all nodes and their
// disks are lost. In the restored cluster, every order that was acknowledged before the backup ends
// right.
func TestBackup(t *testing.T) {
	dose.FullOnly(t, "builds the program and starts three nodes")
	place := filepath.Join(t.TempDir(), "backups")
	reprise := command{}
	c, api, ledger := cluster(t, "node")
	reprise.env = []string{"REPRISE_ADDRESS=" + c.APIAddrs()[0] + "," + c.APIAddrs()[1] + "," + c.APIAddrs()[2]}
	program(t) // builds it
	load := begin(t.Context(), api, 40, 20*time.Millisecond, "backup")
	eventually(t, "there is something to back up", func() bool { return len(load.acked()) > 100 })
	first := ask[backup.Report](t, reprise, "backup", "--plain", "--to", place)
	if first.CopiedBytes != first.Bytes || first.Bytes == 0 {
		t.Errorf("the first backup copied %d of %d bytes", first.CopiedBytes, first.Bytes)
	}
	eventually(t, "the cluster shows its last backup", func() bool { return strings.Contains(reprise.run(t, "cluster").stdout, "Last backup: ") })
	eventually(t, "there is more", func() bool { return len(load.acked()) > 200 })

	before := load.acked()
	killed := make(chan error, 1)
	go func() { // as soon as the nodes hold a cut
		defer close(killed)
		for t.Context().Err() == nil {
			if marks, _ := filepath.Glob(place + "/running/*/*"); len(marks) > 0 {
				killed <- c.Nodes[2].Kill()
				return
			}
			time.Sleep(time.Millisecond)
		}
	}()
	second := ask[backup.Report](t, reprise, "backup", "--plain", "--to", place)
	if err := <-killed; err != nil {
		t.Fatal(err)
	}
	if second.Rows <= first.Rows {
		t.Errorf("the second backup has %d rows, the first one %d", second.Rows, first.Rows)
	}
	starts := load.end()

	reprise.run(t, "backup", "verify", place, first.ID)
	damage(t, place, second.ID, func() {
		reprise.run(t, "backup", "verify", place).want(t, 7, "", "is damaged", "the older backup "+first.ID+" is intact")
	})
	if o := reprise.run(t, "backup", "verify", place); o.code != 0 {
		t.Errorf("verify: %+v", o)
	}

	for _, n := range c.Nodes {
		_ = n.Kill() // one is dead already
		if err := os.RemoveAll(n.Dir()); err != nil {
			t.Fatal(err)
		}
	}
	if o := reprise.run(t, "restore", "--resume", "--from", place, "--name", c.Nodes[0].Name(), "--data-dir", c.Nodes[0].Dir()); o.code != 0 {
		t.Fatalf("restore: %+v", o)
	}
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	for _, n := range c.Nodes {
		if err := n.Start(ctx); err != nil {
			t.Fatal(err)
		}
	}
	if err := c.Balanced(ctx); err != nil {
		t.Fatal(err)
	}
	for i, s := range starts {
		if s.acked && !before[s.order.ID] {
			starts[i].acked, starts[i].err = false, errors.New("the backup was faster") // it may be missing
		}
	}
	report(t, judge(ctx, t, api, ledger, starts), ledger, starts)
	if err := c.Died(); err != nil {
		t.Error(err)
	}
}

// damage changes bytes all over what a backup has stored while it calls do. A single one could be in a page
// of a cut that the backup has given up.
func damage(t *testing.T, place, id string, do func()) {
	t.Helper()
	packs, err := filepath.Glob(filepath.Join(place, "data", "*", id, "*"))
	if err != nil || len(packs) == 0 {
		t.Fatalf("backup %s has stored nothing: %v", id, err)
	}
	write := func() {
		for _, pack := range packs {
			data, err := os.ReadFile(pack)
			if err != nil {
				t.Fatal(err)
			}
			for i := 0; i < len(data); i += 16 {
				data[i] ^= 1
			}
			if err := os.WriteFile(pack, data, 0o600); err != nil {
				t.Fatal(err)
			}
		}
	}
	write()
	do()
	write()
}
