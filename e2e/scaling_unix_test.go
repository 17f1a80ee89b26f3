//go:build long && unix

package e2e

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/internal/testing/dose"
)

// switchNodes does what docs/deploy/scaling.md describes in words, because it depends on how nodes are deployed.
const switchNodes = `
reprise start hello --input '["Oslo"]' --id second || echo "refused with $?"
kill $(cat n?.pid); wait
mv data old; mkdir data; mv restored data/n1
for n in 1 2 3; do node $n; done
`

// TestScalingPage runs the commands of docs/deploy/scaling.md on the cluster of docs/operate/drills.md.
func TestScalingPage(t *testing.T) {
	dose.ProofOnly(t, "builds the program")
	script := "set -e\n" + partOfPage(t, "operate/drills.md", "```sh\n", "```")
	paths := strings.NewReplacer("/backups/orders", "backups", "/var/lib/reprise-12", "restored")
	for line := range strings.Lines(partOfPage(t, "deploy/scaling.md", "## Change the number of partitions", "\n### ")) {
		switch {
		case strings.HasPrefix(line, "    reprise "):
			script += paths.Replace(line)
		case strings.Contains(line, "Switch.**"):
			script += switchNodes
		}
	}
	out, c := runScript(t, script)
	for _, want := range []string{"the backup has all that it has done", "refused with 4"} {
		if !strings.Contains(out, want) {
			t.Errorf("the output lacks %q", want)
		}
	}
	if d := ask[client.Cluster](t, c, "cluster"); len(d.Nodes) != 3 || len(d.Partitions) != 1+12 || d.Frozen {
		t.Errorf("the new cluster: %+v", d)
	}
	c.run(t, "wait", "first").want(t, 0, "[\"Hello, Tokyo!\"]\n")
	c.run(t, "start", "hello", "--input", `["Oslo"]`, "--id", "second", "--wait").want(t, 0, "[\"Hello, Oslo!\"]\n")
}

// partOfPage returns the first text of a page that stands between two others.
func partOfPage(t *testing.T, name, from, to string) string {
	t.Helper()
	page, err := os.ReadFile("../docs/" + name)
	if err != nil {
		t.Fatal(err)
	}
	found := regexp.MustCompile("(?s)" + regexp.QuoteMeta(from) + "(.*?)" + regexp.QuoteMeta(to)).FindSubmatch(page)
	if found == nil {
		t.Fatalf("%s has nothing between %q and %q", name, from, to)
	}
	return string(found[1])
}
