//go:build long

package outcomes

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

func TestExcusesQuoteTheGuarantees(t *testing.T) {
	read := func(name string) string {
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		return string(text)
	}
	links := regexp.MustCompile(`\[([^]]*)]\([^)]*\)`)
	page := links.ReplaceAllString(read("../../../docs/reference/guarantees.md"), "$1")
	limits := regexp.MustCompile(`(\w+) +limit = "(.*)"`).FindAllStringSubmatch(read("excuses.go"), -1)
	if len(limits) == 0 {
		t.Fatal("excuses.go has no limits")
	}
	for _, l := range limits {
		if !strings.Contains(page, l[2]) {
			t.Errorf("the guarantees do not say %q; correct the quote, or remove the excuse %s", l[2], l[1])
		}
	}
}
