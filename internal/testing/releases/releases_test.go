package releases

import (
	"slices"
	"strings"
	"testing"
)

func TestParse(t *testing.T) {
	a, b := strings.Repeat("a", 40), strings.Repeat("b", 40)
	table := "| release | format level | commit |\n|---|---|---|\n| 0.0 | 1 | " + a + " |\n| 0.1.2 | 2 | " + b + " |\n"
	want := []Release{{"0.0", 1, a}, {"0.1.2", 2, b}}
	for _, page := range []string{table, table + "\n## Steps\n\n| 0.1 | other |\n", strings.ReplaceAll(table, "\n", "\r\n")} {
		if got, err := parse(page); err != nil || !slices.Equal(got, want) {
			t.Errorf("got %v, %v; want %v", got, err, want)
		}
	}
	for _, page := range []string{"", table + "| 0.2 | 3 | 7320628 |\n", table + "| v0.2 | 3 | " + a + " |\n"} {
		if got, err := parse(page); err == nil {
			t.Errorf("%q gives %v, want an error", page, got)
		}
	}
}
