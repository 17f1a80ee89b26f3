package console

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/flowview"
	"github.com/reprise-run/reprise/internal/parse"
)

// limiters answers: which limiters hold activities back?
type limiters struct {
	Limiters []flowview.ListedLimiter
}

func loadLimiters(ctx context.Context, v *visit) (any, error) {
	all, err := v.client.Limiters().List(ctx)
	if err != nil {
		return nil, err
	}
	rows, err := flowview.ListLimiters(ctx, all, v.client.Limiters().Get, client.ErrNotFound)
	return limiters{Limiters: rows}, err
}

// limiter answers for a limiter or one of its keys: how much is used, and who has closed it?
type limiter struct {
	history.LimiterDetail
	keyView
	// Shown is the key of the view. Without one, it has the settings and the hold of the whole limiter.
	Shown    history.LimiterKeyState
	Status   flowview.LimiterStatus
	Settings []flowview.Setting
	Cursor   string
}

func loadLimiter(ctx context.Context, v *visit) (any, error) {
	return readLimiter(ctx, v, v.Get("name"))
}

func readLimiter(ctx context.Context, v *visit, name string) (limiter, error) {
	view := newKeyView(v, "limiter", name)
	if err := history.ValidateLimiterName(name); err != nil {
		return limiter{}, inputError{err}
	}
	d, err := v.client.Limiters().Get(ctx, history.LimiterQuery{Limiter: name, Key: view.key, From: v.Get("cursor"), Max: pageRows})
	l := limiter{LimiterDetail: d, keyView: view, Cursor: d.Next}
	if view.key == nil {
		l.Shown = history.LimiterKeyState{Set: d.Set, Hold: d.Hold, Waiting: d.Waiting}
		l.Settings = flowview.LimiterSettings(d.LimiterState, history.RateSettings{})
		l.Status = flowview.StatusOfLimiter(d)
	} else {
		l.Shown = flowview.LimiterKey(d, *view.key)
		l.Settings = flowview.LimiterSettings(d.LimiterState, l.Shown.Set)
		l.Status.Hold = l.HoldOf(l.Shown)
	}
	return l, err
}

// HoldOf returns what closes a key longest; nil if it is open.
func (l limiter) HoldOf(k history.LimiterKeyState) *history.Hold {
	return flowview.LongestHold(l.Hold, k.Hold)
}

// CanOpen reports whether the page shows a hold that its action "open" ends.
func (l limiter) CanOpen() bool {
	for _, k := range l.KeyStates {
		if k.Hold != nil {
			return true
		}
	}
	return l.Shown.Hold != nil
}

func planLimiter(ctx context.Context, v *visit) (*plan, error) {
	l, err := readLimiter(ctx, v, v.Get("limiter"))
	if err != nil {
		return nil, err
	}
	p, change := l.plan(capital(v.Get("action"))), history.LimiterChange{Limiter: l.Name, Key: l.key}
	complete := func() error { return nil }
	switch v.Get("action") {
	case "hold":
		p.Fields = []field{{"for", "For how long, such as 30m (optional)", "until you open it"}, reasonField}
		p.Consequences = []string{
			"No attempt gets a permit. Those that have begun run on.",
			"Waiting uses no attempt, but counts towards ScheduleToStart and ScheduleToClose.",
		}
		complete = func() error { return readHold(v, &change) }
	case "open":
		change.Open = true
		l.explainOpen(p, change)
	case "rates":
		l.askRates(p)
		complete = func() error { return readRates(v, &change) }
	default:
		return nil, badInput("a limiter has no action %q", v.Get("action"))
	}
	p.do = func() (string, error) {
		if err := complete(); err != nil {
			return "", err
		}
		_, err := v.client.Limiters().Change(ctx, change)
		return p.Back, err
	}
	return p, nil
}

func (l limiter) explainOpen(p *plan, change history.LimiterChange) {
	p.Consequences = []string{"Waiting attempts get permits again. A provider that has asked for a pause may refuse them."}
	switch warning := flowview.StillClosed(change, l.LimiterState); {
	case l.key == nil:
		p.Consequences = append(p.Consequences, "This also ends the holds of all keys.")
	case l.Shown.Hold == nil:
		p.Refusal = "The key has no hold of its own."
	case warning != "":
		p.Consequences = []string{sentence(warning)}
	}
	if h := l.Shown.Hold; h != nil {
		p.Consequences = append(p.Consequences, "It was closed "+h.Origin()+".")
	}
	p.Seen = fmt.Sprintf("%q", p.Consequences)
}

func readHold(v *visit, c *history.LimiterChange) error {
	d, err := readSetting(v, "for", func(text string) (time.Duration, error) {
		d, err := parse.Duration(text)
		if err == nil && d <= 0 {
			err = errors.New("want a time in the future, or an empty field")
		}
		return d, err
	})
	c.Hold, c.HoldFor, c.Reason = true, *cmp.Or(d, new(time.Duration)), v.Get("reason")
	return err
}

func (l limiter) askRates(p *plan) {
	p.Verb = "Set rates"
	p.Consequences = []string{
		"These rates win over the code, also after a deploy. Each key has the full rates.",
		"A rate is an amount and a window, such as 20/1s. “none” means no limit.", l.otherwise(),
	}
	inherited := l.Rates
	if l.key == nil {
		inherited = l.Declared
	}
	number := func(n int64) string { return fmt.Sprint(n) }
	settingField(l.v, p, field{"calls", "Calls", inherited.Calls.String()}, l.Shown.Set.Calls, history.Quota.String)
	settingField(l.v, p, field{"units", "Units", inherited.Units.String()}, l.Shown.Set.Units, history.Quota.String)
	settingField(l.v, p, field{"burst", "Burst; 0 spreads the calls evenly", number(inherited.Burst)}, l.Shown.Set.Burst, number)
}

func readRates(v *visit, c *history.LimiterChange) error {
	var errs [3]error
	c.Reset = true
	c.Set.Calls, errs[0] = readSetting(v, "calls", history.ParseQuota)
	c.Set.Units, errs[1] = readSetting(v, "units", history.ParseQuota)
	c.Set.Burst, errs[2] = readSetting(v, "burst", parse.Int[int64])
	return cmp.Or(errs[:]...)
}
