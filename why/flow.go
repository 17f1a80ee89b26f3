package why

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/reprise-run/reprise/history"
)

// A trail ends at a queue or a limiter. Any holder of a place may end first, so none of them explains the wait alone.
// The exception is a deadlock; see deadlock.go.

// aboutPlace says where a run stands in its queue, and who has the places.
func aboutPlace(c history.Cause) (all []string) {
	p := c.Position()
	if rank := p.Rank(); rank != "" {
		all = append(all, fmt.Sprintf("It is %s in queue %q%s.", rank, c.Target, forKey(p.Key)))
	}
	obstacle := c.QueueObstacle()
	if obstacle == "" {
		return all
	}
	var holders []string
	for _, id := range p.Holders {
		holders = append(holders, string(id))
	}
	by := strings.Join(holders, ", ")
	switch {
	case len(holders) == 0 || !isFull(c):
	case len(holders) > p.Limit:
		obstacle += ", by " + by
	case len(holders) < p.Limit:
		return append(all, aboutLimit(c, fmt.Sprintf("%s and %d more", by, p.Limit-len(holders))))
	default:
		return append(all, aboutLimit(c, by))
	}
	return append(all, "It has no place, because "+obstacle+".")
}

// aboutLimit names the limit that the holders have reached.
func aboutLimit(c history.Cause, holders string) string {
	p, scope := c.Position(), ""
	if c.State == history.QueueKeyFull {
		scope = cmp.Or(forKey(p.Key), " for each key")
	}
	if p.Limit == 1 {
		return fmt.Sprintf("The queue allows 1 run at a time%s. That place is taken by %s.", scope, holders)
	}
	return fmt.Sprintf("The queue allows %d runs at a time%s. These places are taken by %s.", p.Limit, scope, holders)
}

func isFull(c history.Cause) bool {
	return c.State == history.QueueKeyFull || c.State == history.QueueAllFull
}

func forKey(key string) string {
	if key == "" {
		return ""
	}
	return fmt.Sprintf(" for %q", key)
}

// aboutPermit says why an attempt has no permit. It continues "Attempt 1".
func aboutPermit(c history.Cause) string {
	text := "waits for a permit"
	if c.Limiter != nil {
		text += ": " + c.Limiter.String()
	}
	if c.Reason != "" {
		text += "; " + c.Reason
	}
	return text
}

func urgencyOfPlace(c history.Cause) urgency {
	switch c.State {
	case history.QueuePaused, history.QueueKeyPaused, history.QueueUndeclared:
		return blocked
	}
	return throttled
}

// heldForGood reports whether an activity waits for a limiter that only an operator can open.
func heldForGood(c history.Cause) bool {
	return c.Limiter != nil && c.Limiter.Hold != nil && c.Limiter.Hold.Until.IsZero()
}

func (a advisor) onPlace(c history.Cause) []Advice {
	p, queue := c.Position(), []string{c.Target}
	key := "--key=" + p.Key // one word, because a key may be empty
	var all []Advice
	if len(p.Holders) > 0 {
		wait := "Wait until a run with a place ends"
		if p.Limit > 0 && len(p.Holders) > p.Limit {
			wait = "Wait until fewer runs have places than the limit allows"
		}
		all = append(all, Advice{wait + ". See what the first of them waits for", advisor{a.hub, p.Holders[0]}.about("why")})
	} else {
		all = append(all, Advice{"Wait for a place. See the runs of its key", a.command("queue show", queue, key)})
	}
	switch c.State {
	case history.QueueKeyFull:
		return append(all, Advice{"Or allow more runs at a time" + forKey(p.Key), a.morePlaces(c)})
	case history.QueueAllFull:
		return append(all, Advice{"Or allow more runs at a time in the whole queue", a.morePlaces(c)})
	case history.QueueKeyUnknown:
		return []Advice{{"Wait until a worker has computed its key. See which workers are connected", a.command("workers", nil)}}
	case history.QueueBehindUnknown:
		if len(p.Holders) == 0 {
			return []Advice{{"Wait. If that takes long, a partition has no leader. See how the nodes are", showCluster()}}
		}
		earlier := advisor{a.hub, p.Holders[0]}
		return []Advice{{"See what the earlier run waits for", earlier.about("why")}, {"Or let later runs pass it, until you resume it", earlier.about("suspend")}}
	case history.QueueRunEnding:
		return []Advice{{Text: "Wait. To shorten such waits, let activities return when their context is canceled. Keep local activities short: the end of a run does not cancel them"}}
	case history.QueueKeyPaused:
		return []Advice{{"Resume its key", a.command("queue resume", queue, key)}}
	case history.QueuePaused:
		return []Advice{{"Resume the queue", a.command("queue resume", queue)}}
	case history.QueueUndeclared:
		return []Advice{
			{Text: fmt.Sprintf("Deploy a program that declares queue %q (reprise.DeclareQueue)", c.Target)},
			{"Or give the queue a limit yourself", a.command("queue set", queue, "--per-key", "N")},
		}
	}
	return append(all, Advice{"If a place is free and this answer stays the same, look for a node that is down or overloaded", showCluster()})
}

// noteSuspendedHolder replaces the advice if the key's place would be free but for the suspension of a canceled run.
func (a *Answer) noteSuspendedHolder(hub history.TaskHub, c history.Cause, facts map[history.InstanceID]Facts) {
	if a.Cycle || c.State != history.QueueKeyFull {
		return
	}
	for _, id := range c.Position().Holders {
		f := facts[id]
		if i := slices.IndexFunc(f.Causes, func(c history.Cause) bool { return c.Kind == history.WaitsForResume }); f.Canceling && i >= 0 {
			a.Sentences = append(a.Sentences, fmt.Sprintf("%s was asked to end, but it is suspended, so it keeps its place.", id))
			a.Advice = []Advice{
				{"Resume that run, so that it can clean up and end", advisor{hub, f.Causes[i].ToResume(id)}.about("resume")},
				{"Or end it without its cleanup", advisor{hub, id}.about("terminate")},
			}
			return
		}
	}
}

// morePlaces returns the command that raises the limit for which a run waits.
func (a advisor) morePlaces(c history.Cause) []string {
	if c.State == history.QueueKeyFull {
		return a.command("queue set", []string{c.Target}, "--key="+c.Position().Key, "--per-key", "N")
	}
	return a.command("queue set", []string{c.Target}, "--in-all", "N")
}

// onPermit returns the first advice for an activity that waits for its limiter.
func (a advisor) onPermit(w *history.LimiterWait) Advice {
	if w == nil {
		return Advice{"Wait for its permit. See the limiters", a.command("limiter list", nil)}
	}
	limiter := []string{w.Limiter}
	var key []string
	if w.Key != "" {
		key = []string{"--key=" + w.Key}
	}
	switch {
	case w.Hold != nil && w.Hold.Instance != "":
		return Advice{"Wait until the limiter opens. Open it earlier only if the provider takes calls again", a.command("limiter open", limiter, key...)}
	case w.Hold != nil: // the hold may be that of the key, or that of the whole limiter
		return Advice{`See the holds of the limiter. "reprise limiter open" ends them`, a.command("limiter show", limiter, key...)}
	case w.Rates.Calls == history.Quota{} && w.Rates.Units != history.Quota{}:
		return Advice{"Wait for its permit, or raise the rate if the provider allows that", a.command("limiter set", limiter, slices.Concat(key, []string{"--units", "N/" + w.Rates.Units.Window.String()})...)}
	case w.Rates.Calls != history.Quota{} && w.Rates.Units == history.Quota{}:
		return Advice{"Wait for its permit, or raise the rate if the provider allows that", a.command("limiter set", limiter, slices.Concat(key, []string{"--at-most", "N/" + w.Rates.Calls.Window.String()})...)}
	}
	return Advice{`Wait for its permit. See which rate is used up; "reprise limiter set" changes it`, a.command("limiter show", limiter, "--key="+w.Key)}
}
