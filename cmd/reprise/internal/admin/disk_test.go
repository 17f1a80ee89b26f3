package admin

import (
	"bytes"
	"strings"
	"testing"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
)

func TestFullDisksAreShown(t *testing.T) {
	var out bytes.Buffer
	p := &cli.Program{Stdout: &out}
	d := client.Cluster{Nodes: []client.Node{
		{Name: "n1", DiskFree: 65e9, DiskSize: 100e9}, {Name: "n2", DiskFree: 900e6, DiskSize: 100e9, DiskLow: true},
		{Name: "n3", DiskFree: 9e6, DiskSize: 100e9, DiskLow: true, DiskFull: true}, {Name: "n4"},
	}}
	if err := printCluster(p, d); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{" 65.0 GB free\n", " 900 MB free, LOW\n", " 9 MB free, FULL\n", " -\n", "\nDISK: n2, n3: too little free space."} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("%q is missing in:\n%s", want, out.String())
		}
	}
}
