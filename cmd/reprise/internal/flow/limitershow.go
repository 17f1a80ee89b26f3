package flow

import (
	"text/tabwriter"

	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/flowview"
)

func holdText(h *history.Hold) string {
	if h == nil {
		return "open"
	}
	return h.String()
}

func limiterStatusText(s flowview.LimiterStatus) string {
	if s.ClosedKeys != "" {
		return "open, " + s.ClosedKeys
	}
	return holdText(s.Hold)
}

func printLimiters(p *cli.Program, all []flowview.ListedLimiter) error {
	w := tabwriter.NewWriter(p.Stdout, 0, 0, 2, ' ', 0)
	cli.Printf(w, "NAME\tRATES\tWAITING\tSTATUS\n")
	for _, l := range all {
		cli.Printf(w, "%s\t%v%s\t%d\t%s\n", l.Name, l.Rates, setMark(l.Set != history.RateSettings{}), l.Waiting, limiterStatusText(l.Status))
	}
	return w.Flush()
}

// printLimiter shows the state and the rates of a limiter, or of a key if that is not nil.
func printLimiter(p *cli.Program, d history.LimiterDetail, key *string) error {
	w := tabwriter.NewWriter(p.Stdout, 0, 0, 2, ' ', 0)
	cli.Printf(w, "Limiter\t%s\n", d.Name)
	k, status := history.LimiterKeyState{Waiting: d.Waiting}, limiterStatusText(flowview.StatusOfLimiter(d))
	if key != nil {
		k = flowview.LimiterKey(d, *key)
		status = holdText(flowview.LongestHold(d.Hold, k.Hold))
		cli.Printf(w, "Key\t%s\n", flowview.Key(*key))
	}
	cli.Printf(w, "Status\t%s\nWaiting\t%d\n", status, k.Waiting)
	printSettings(w, flowview.LimiterSettings(d.LimiterState, k.Set))
	return w.Flush()
}

func printLimiterKeys(p *cli.Program, d history.LimiterDetail) error {
	if len(d.KeyStates) == 0 {
		return nil
	}
	w := tabwriter.NewWriter(p.Stdout, 0, 0, 2, ' ', 0)
	cli.Printf(w, "\nKEY\tCALLS\tUNITS\tWAITING\tSTATUS\n")
	for _, k := range d.KeyStates {
		cli.Printf(w, "%s\t%s\t%s\t%d\t%s\n", flowview.Key(k.Key), flowview.Used(k.Calls, k.Rates.Calls)+setMark(k.Set.Calls != nil),
			flowview.Used(k.Units, k.Rates.Units)+setMark(k.Set.Units != nil), k.Waiting, holdText(flowview.LongestHold(d.Hold, k.Hold)))
	}
	return w.Flush()
}
