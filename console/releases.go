package console

import (
	"context"
	"fmt"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/fleet"
)

// releases answers: is the new release as good as the old one, and may I switch one off?
type releases struct {
	history.Releases
	State, Misnamed string
	Rows            []fleet.Row
}

func loadReleases(ctx context.Context, v *visit) (any, error) {
	r, err := v.client.Releases(ctx)
	return releases{r, fleet.CanaryState(r.Canary), fleet.Misnamed(r), fleet.Rows(r)}, err
}

// planCanary sets the share of a canary, or ends it.
func planCanary(ctx context.Context, v *visit) (*plan, error) {
	hub, err := v.client.TaskHub(ctx)
	if err != nil {
		return nil, err
	}
	old := hub.Settings.Canary
	p := &plan{Verb: "Set the canary", Subject: fleet.CanaryState(old), Back: v.To("releases")}
	p.Seen = p.Subject // an open dialog must not bring a stopped canary back
	if v.Get("action") == "end-canary" {
		p.Verb, p.Consequences = "End the canary", []string{"Each release takes any run that fits it, also open runs of other releases."}
		p.do = func() (string, error) { return p.Back, v.client.EndCanary(ctx) }
		return p, nil
	}
	p.Consequences = []string{
		"The release gets this share of the new runs. With 0, it gets none.",
		"A run stays with the release that began it, until the workers of that release have been gone for a minute.",
	}
	if old.IsSet() && !old.AutoStop {
		p.Consequences = append(p.Consequences, fmt.Sprintf("The canary %s does not stop itself, also with another share. Any other release does if it fails clearly more often than the others.", old.Release))
	} else {
		p.Consequences = append(p.Consequences, "The canary stops itself if it fails clearly more often than the others.")
	}
	p.Fields = []field{{"percent", "Percent of the new runs", "10"}, {"release", "Release", "v2"}}
	p.do = func() (string, error) {
		percent, err := fleet.ParseShare(v.Get("percent"))
		if err != nil {
			return "", inputError{err}
		}
		change, err := client.Do(ctx, v.client, api.SetCanary, api.CanaryParams{Release: history.ReleaseName(v.Get("release")), Percent: percent})
		if change.Warning != "" {
			p.Done = sentence(change.Warning)
		}
		return p.Back, err
	}
	return p, nil
}

// planWithdrawal withdraws a release, or undoes that.
func planWithdrawal(ctx context.Context, v *visit) *plan {
	p := &plan{Verb: "Withdraw", Subject: "A release of workers", Back: v.To("releases"), Fields: []field{{"release", "Release", "v2"}}}
	p.Consequences = []string{
		"Its workers get no more work, even after a restart. Running attempts may finish.",
		"Its runs wait until you move them. Runs that began under old rules move at once.",
		"A call that moves keeps its input, so that must mean the same to the other releases.",
	}
	op := api.WithdrawRelease
	switch v.Get("action") {
	case "move-runs":
		p.Verb, op = "Move runs", api.MoveRuns
		p.Consequences[1] = "Other releases take all its runs, also those that you rewind later."
		p.Consequences = append(p.Consequences, "After a move, runs drop the fields of new messages that only this release declares.")
	case "readmit":
		p.Verb, op = "Readmit", api.ReadmitRelease
		p.Consequences = []string{"Its workers get work again. A canary does not get its share back.", "If runs wait for it, first make it the canary with a share of 0, or move them."}
	}
	p.do = func() (string, error) {
		_, err := client.Do(ctx, v.client, op, api.ReleaseName{Release: v.Get("release")})
		return p.Back, err
	}
	return p
}
