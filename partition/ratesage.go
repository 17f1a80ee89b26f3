package partition

import (
	"cmp"
	"maps"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/builtin"
	"github.com/reprise-run/reprise/partition/internal/rewind"
)

// DeclaredAt returns the time with which an activity declares the rates of its limiter.
func (a *Activity) DeclaredAt() time.Time {
	if a.Declared.IsZero() {
		return a.First
	}
	return a.Declared
}

// declared returns [Activity].Declared for a decision that is pending again. Its rates are as old as it is.
func (w *rewinding) declared(d *rewind.Decision) time.Time {
	return cmp.Or(w.r.ratesInInput(), d.Time)
}

// ratesInInput returns when the rates were declared that an instance has in its input; zero if it has none.
func (r *Record) ratesInInput() time.Time {
	if r.Name != history.LimitedHTTPCall && !builtin.IsOfBatch(r.Name) {
		return time.Time{}
	}
	if at, err := time.Parse(time.RFC3339Nano, r.Tags[history.RatesTag]); err == nil && at.Before(r.Created) {
		return at
	}
	return r.Created
}

// withAgeOfRates returns the decision that starts a child again.
func withAgeOfRates(e history.Event) history.Event {
	if b := *e.Body.(*history.SubOrchestrationInstanceCreated); b.Name == history.LimitedHTTPCall {
		tags := map[string]string{history.RatesTag: e.Time.UTC().Format(time.RFC3339Nano)}
		maps.Copy(tags, b.Tags)
		b.Tags, e.Body = tags, &b
	}
	return e
}
