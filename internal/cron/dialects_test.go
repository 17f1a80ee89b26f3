package cron

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-run/reprise/internal/testing/dose"
)

// systems has the rules of other systems, for the expressions that they accept.
var systems = map[string]naive{
	"Azure Functions": {bothDays: always, turnsRanges: true},
	"Spring":          {bothDays: always, sundayIsLast: true},
	"Quartz":          {sundayIsOne: true},
	"AWS":             {sundayIsOne: true},
	"Vixie cron":      {bothDays: func(dates, weekdays string) bool { return dates[0] == '*' || weekdays[0] == '*' }},
	"Kubernetes": {bothDays: func(dates, weekdays string) bool {
		return slices.ContainsFunc(strings.Split(dates+","+weekdays, ","), func(e string) bool { return e == "*" || e == "?" || e == "*/1" || e == "*/01" })
	}},
}

func always(string, string) bool { return true }

// checkDifferences checks that each spelling has the times of its system, and that no system lacks a warning.
func checkDifferences(t *testing.T, r *rand.Rand, text string) (warned []string) {
	t.Helper()
	for _, d := range Differences(text) {
		if d.Why == "" {
			t.Fatalf("%q: %v", text, d)
		}
		for _, system := range d.Systems {
			theirs := text
			if system == "AWS" {
				theirs = strings.Join(strings.Fields(text)[:5], " ")
			}
			agree(t, r, d.Spelling, systems[system], theirs)
		}
		warned = append(warned, d.Systems...)
	}
	s, err := parseSyntax(text)
	if err != nil {
		t.Fatal(err)
	}
	for _, d := range dialects {
		if x := d.read(s); x != nil && !x.never() && !slices.Contains(warned, d.system) {
			agree(t, r, text, systems[d.system], text)
		}
	}
	return warned
}

func TestSpellingsMeanWhatOthersDo(t *testing.T) {
	randomTexts(t, dose.Of(400, dose.Hunt(2000, 10_000)), func(r *rand.Rand, text string) { checkDifferences(t, r, text) })
}

func TestDifferences(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 1))
	for text, want := range map[string]string{
		"0 0 4 1-7 * 0":          "Azure Functions, Spring: 0 0 4 * * sun#1",
		"0 4 8-14,22-28 * mon":   "Azure Functions: 0 4 * * mon#2,mon#4",
		"0 0 */2 * 1":            "Azure Functions, Vixie cron: 0 0 */2 * +1",
		"0 0 1 * */2":            "Azure Functions, Vixie cron: 0 0 1 * +*/2",
		"0 0 */1 * mon":          "Azure Functions, Vixie cron, Kubernetes: 0 0 * * mon",
		"0 0 5,* * mon":          "Vixie cron: 0 0 * * *",
		"0 0 0 L * fri":          "Spring: 0 0 0 L * +fri",
		"0 22-2 * * *":           "Azure Functions: 0 2-22 * * *",
		"0 9 * * fri-mon":        "Azure Functions: 0 9 * * mon-fri",
		"0 0 9 * * */2":          "Spring: 0 0 9 * * sun,mon,wed,fri",
		"0 0 12 ? * 2-6":         "Quartz: 0 0 12 * * mon-fri",
		"0 15 10 ? * 6#3":        "Quartz: 0 15 10 * * fri#3",
		"0 10 * * ? *":           "AWS: 0 10 * * *",
		"0 10 ? * 2 *":           "AWS: 0 10 * * mon",
		"0 0 9 ? * 2-fri/2":      "", // Quartz refuses a range from a number to a name
		"0 2 * * *":              "",
		"*/10 8-18 * * mon-fri":  "",
		"0 0 9 ? * MON-FRI":      "",
		"0 0 12 * * ?":           "",
		"0 */5 * * * *":          "",
		"0 0 9 * * 1-5":          "",
		"0 6 * * mon#1":          "",
		"0 0 13 * +fri":          "",
		"0 0 */2 * *":            "",
		"@weekly":                "",
		"0 0 30 feb mon":         "", // never in Azure Functions
		"this is not valid here": "",
	} {
		var got []string
		for _, d := range Differences(text) {
			got = append(got, strings.Join(d.Systems, ", ")+": "+d.Spelling)
		}
		if strings.Join(got, "; ") != want {
			t.Errorf("%q: %q, want %q", text, got, want)
		}
		if want != "" {
			checkDifferences(t, r, text)
		}
	}
}
