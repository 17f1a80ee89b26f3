package main

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
)

// figure is one number that a run reported.
type figure struct {
	workload, unit string
	value          float64
}

// pair has the figures of a run of the old build and of a run of the new one.
type pair [2][]figure

// parse reads the table of a run. It takes units that the table lacks from Go's benchmark lines.
func parse(output string) []figure {
	var inTable, inLines []figure
	var header []string
	add := func(to *[]figure, workload, unit, text string) {
		if v, err := strconv.ParseFloat(text, 64); err == nil { // a missing figure is a dash
			*to = append(*to, figure{workload, unit, v})
		}
	}
	for line := range strings.Lines(output) {
		cells := strings.Split(strings.Trim(line, "| \r\n"), " | ")
		switch {
		case strings.HasPrefix(line, "| workload | at |"):
			header = cells
		case strings.HasPrefix(line, "| ") && len(cells) == len(header):
			for i := 2; i < len(cells); i++ {
				add(&inTable, cells[0]+" @"+cells[1], header[i], cells[i])
			}
		case strings.HasPrefix(line, "Benchmark"):
			words := strings.Fields(line)
			for i := 3; i < len(words); i += 2 {
				add(&inLines, strings.TrimPrefix(words[0], "Benchmark"), words[i], words[i-1])
			}
		}
	}
	return append(inTable, slices.DeleteFunc(inLines, func(f figure) bool { return slices.Contains(header, f.unit) })...)
}

// table compares the figures with the given units, as Markdown. If there are none, it compares all,
// so that the runs were not in vain.
func table(pairs []pair, units []string) string {
	chosen := func(f figure) bool { return slices.Contains(units, f.unit) }
	all := slices.Contains(units, "all") || !slices.ContainsFunc(pairs[0][0], chosen)
	var b strings.Builder
	b.WriteString("| workload | figure | old | new | new/old | range | pairs | verdict |\n|---|---|---|---|---|---|---|---|\n")
	for _, f := range pairs[0][0] {
		if !all && !chosen(f) {
			continue
		}
		same := func(g figure) bool { return g.workload == f.workload && g.unit == f.unit }
		var before, after, ratios []float64
		for _, p := range pairs {
			if i, j := slices.IndexFunc(p[0], same), slices.IndexFunc(p[1], same); i >= 0 && j >= 0 && p[0][i].value > 0 {
				x, y := p[0][i].value, p[1][j].value
				before, after, ratios = append(before, x), append(after, y), append(ratios, y/x)
			}
		}
		if len(ratios) == 0 {
			fmt.Fprintf(&b, "| %s | %s | – | – | – | – | 0 | no ratio |\n", f.workload, f.unit)
			continue
		}
		fmt.Fprintf(&b, "| %s | %s | %.6g | %.6g | × %.2f | %.2f–%.2f | %d | %s |\n", f.workload, f.unit,
			median(before), median(after), median(ratios), slices.Min(ratios), slices.Max(ratios), len(ratios), verdict(ratios))
	}
	return b.String()
}

const (
	// maxChance is how often equal builds may seem to differ. Five pairs that agree reach it.
	maxChance = 1.0 / 16
	// minChange is the smallest change of the median that counts.
	minChange = 0.03
)

// verdict applies the sign test, which assumes nothing about the distribution of the noise.
// A tie counts against a change.
func verdict(ratios []float64) string {
	m, against := median(ratios), 0
	for _, r := range ratios {
		if (r-1)*(m-1) <= 0 {
			against++
		}
	}
	switch {
	case chance(len(ratios), 0) > maxChance:
		return "too few pairs"
	case chance(len(ratios), against) > maxChance || math.Abs(m-1) < minChange:
		return "within noise"
	case m > 1:
		return "**higher**"
	default:
		return "**lower**"
	}
}

// chance returns the probability that one side of a coin shows at most k times in n throws, for k < n/2.
func chance(n, k int) float64 {
	sum, ways := 0.0, 1.0
	for i := range k + 1 {
		sum += ways
		ways = ways * float64(n-i) / float64(i+1)
	}
	return math.Ldexp(sum, 1-n)
}

func median(values []float64) float64 {
	s := slices.Sorted(slices.Values(values))
	return (s[(len(s)-1)/2] + s[len(s)/2]) / 2
}
