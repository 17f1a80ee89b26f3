package fleet

import (
	"cmp"
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"github.com/reprise-run/reprise/history"
)

var percent = regexp.MustCompile(`^[0-9]{1,3}(\.[0-9]{1,4})?$`)

// ParseShare reads the share of a canary, such as 10, 10% or 0.5.
func ParseShare(text string) (float64, error) {
	number := strings.TrimSpace(strings.TrimSuffix(strings.TrimSpace(text), "%"))
	share, err := strconv.ParseFloat(number, 64)
	if err != nil || !percent.MatchString(number) || share > 100 {
		return 0, fmt.Errorf("share %.20q: want a percentage from 0 to 100, such as 10 or 0.5", text)
	}
	return share, nil
}

// CanaryState says in a sentence what a canary gets.
func CanaryState(c history.Canary) string {
	switch {
	case !c.IsSet():
		return "There is no canary: each release takes any run that fits it."
	case !c.Stopped.IsZero():
		return fmt.Sprintf("The canary %s has stopped itself, and gets no new runs: %s.", c.Release, c.Why)
	case c.Percent == 0:
		return fmt.Sprintf("The canary %s gets no new runs.", c.Release)
	case c.AutoStop && c.Percent < 100:
		return fmt.Sprintf("The canary %s gets %v%% of the new runs. It stops itself if it fails clearly more often than the others.", c.Release, c.Percent)
	}
	return fmt.Sprintf("The canary %s gets %v%% of the new runs.", c.Release, c.Percent)
}

// Misnamed warns if the canary has no workers, but a release with nearly its name has. Otherwise it returns "".
func Misnamed(r history.Releases) string {
	var connected []string
	for _, u := range r.All {
		if u.Workers > 0 {
			connected = append(connected, u.Release)
		}
	}
	return MisnamedAmong(r.Canary.Release, connected)
}

// MisnamedAmong is [Misnamed] for the name of a canary, and those of the releases that have workers.
func MisnamedAmong(canary string, connected []string) (warning string) {
	if meant := Meant(canary, connected); meant != "" {
		warning = fmt.Sprintf("the workers of %q are not part of the canary %q; if they should be, set it with their name", meant, canary)
	}
	return warning
}

// Meant returns the release that has nearly a given name. It is empty if there is none, or if one has just that name.
func Meant(given string, releases []string) (meant string) {
	plain := func(name string) string { return strings.TrimPrefix(strings.ToLower(name), "v") }
	for _, release := range releases {
		switch a, b := plain(given), plain(release); {
		case release == given || a == "":
			return ""
		case a == b || commit.MatchString(a) && commit.MatchString(b) && strings.HasPrefix(max(a, b), min(a, b)):
			meant = release
		}
	}
	return meant
}

// commit matches a hash, also as git shortens it.
var commit = regexp.MustCompile(`^[0-9a-f]{7,}$`)

// Row is a release in words.
type Row struct {
	history.ReleaseUse
	Canary                    bool
	Name, Failures, SwitchOff string
}

// Rows returns the releases in words.
func Rows(r history.Releases) (rows []Row) {
	for _, u := range r.All {
		row := Row{ReleaseUse: u, Canary: u.Release != "" && u.Release == r.Canary.Release, Name: cmp.Or(u.Release, "(others)"), Failures: "-", SwitchOff: "yes"}
		if u.Recent > 0 {
			row.Failures = fmt.Sprintf("%.1f%% (%d of %d)", 100*float64(u.Failed)/float64(u.Recent), u.Failed, u.Recent)
		}
		if u.Withdrawn {
			row.SwitchOff = "yes: it is withdrawn"
		} else if u.Workers == 0 {
			row.SwitchOff = "-"
		} else if u.Needed != "" {
			row.SwitchOff = "no: " + u.Needed
		}
		rows = append(rows, row)
	}
	return rows
}
