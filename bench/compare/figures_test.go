package main

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

func TestParse(t *testing.T) {
	got := parse("BenchmarkW1/64-2 1 900.2 orch/s\nBenchmarkIdle-2 \t1\t6.5 %-of-a-core\nPASS\n" +
		"| workload | at | orch/s | rss-MB |\n|---|---|---|---|\n| W1 | 64 | 900 | – |\n")
	if want := []figure{{"W1 @64", "orch/s", 900}, {"Idle-2", "%-of-a-core", 6.5}}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestVerdict(t *testing.T) {
	for want, cases := range map[string][][]float64{
		"too few pairs": {{2, 2, 2, 2}},
		"within noise":  {{2, 2, 2, 2, 0.9}, {2, 2, 2, 2, 1}, {1.01, 1.01, 1.01, 2, 2}, {2, 2, 2, 2, 2, 2, 2, 0.9}},
		"**higher**":    {{2, 2, 2, 2, 1.01}, {2, 2, 2, 2, 2, 2, 2, 2, 0.9}},
		"**lower**":     {{0.9, 0.8, 0.9, 0.7, 0.99}},
	} {
		for _, ratios := range cases {
			if got := verdict(ratios); got != want {
				t.Errorf("%v: got %s, want %s", ratios, got, want)
			}
		}
	}
}

func TestPairsAlternate(t *testing.T) {
	var order []int
	pairs, err := alternate(2, func(side int) (string, error) {
		order = append(order, side)
		return fmt.Sprintf("BenchmarkX 1 %d a 7 b", []int{10, 20, 90, 30}[len(order)-1]), nil
	})
	if err != nil || !slices.Equal(order, []int{0, 1, 1, 0}) {
		t.Fatalf("order %v, error %v", order, err)
	}
	if got := table(pairs, []string{"a"}); !strings.HasSuffix(got, "| X | a | 20 | 55 | × 2.50 | 2.00–3.00 | 2 | too few pairs |\n") {
		t.Errorf("wrong table:\n%s", got)
	}
}

func TestTableShowsAllFiguresIfNoneIsChosen(t *testing.T) {
	run := parse("BenchmarkX 1 10 a")
	if got := table([]pair{{run, run}}, []string{"typo"}); !strings.Contains(got, "| X | a |") {
		t.Errorf("wrong table:\n%s", got)
	}
}
