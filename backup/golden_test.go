//go:build long

package backup

import (
	"flag"
	"os"
	"testing"
	"testing/synctest"
)

var rewrite = flag.Bool("rewrite-store", false, "make the backup in testdata/store anew; users have such backups, so the new version must read the old one, too")

// Backups that older versions have made can be restored.
func TestOlderBackup(t *testing.T) {
	const dir = Dir("testdata/store")
	synctest.Test(t, func(t *testing.T) {
		n := newNodes(30) // always the same rows
		if *rewrite {
			if err := os.RemoveAll(string(dir)); err != nil {
				t.Fatal(err)
			}
			mustCreate(t, n, dir, Options{})
		}
		mustHave(t, dir, "", n.live)
	})
}
