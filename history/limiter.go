package history

import (
	"errors"
	"fmt"
	"time"

	"github.com/reprise-run/reprise/internal/pack"
)

// Quota is an amount for any window of time. The zero value limits nothing.
type Quota struct {
	Amount int64         `json:"amount"`
	Window time.Duration `json:"window"`
}

// The shortest and the longest window of a [Quota], and its largest amount.
const (
	MinQuotaWindow = 10 * time.Millisecond
	MaxQuotaWindow = 31 * 24 * time.Hour
	MaxQuotaAmount = 1 << 50
)

// Validate reports what is wrong with the quota.
func (q Quota) Validate() error {
	if q != (Quota{}) && (q.Amount < 1 || q.Amount > MaxQuotaAmount || q.Window < MinQuotaWindow || q.Window > MaxQuotaWindow) {
		return fmt.Errorf("%d in %v: want 1 to %d, in %v to %v", q.Amount, q.Window, int64(MaxQuotaAmount), MinQuotaWindow, MaxQuotaWindow)
	}
	return nil
}

// Rates say how many permits a limiter grants for each of its keys.
type Rates struct {
	// Calls bounds the permits, and Units the sum of their costs.
	Calls Quota `json:"calls,omitzero"`
	Units Quota `json:"units,omitzero"`
	// Burst is how many permits may be granted at once, within Calls. 0: they are spread evenly.
	Burst int64 `json:"burst,omitempty"`
}

// Validate reports what is wrong with the rates.
func (r Rates) Validate() error {
	if r.Burst < 0 || r.Burst > r.Calls.Amount {
		return fmt.Errorf("a burst of %d; it must be between 0 and the %d calls of a window", r.Burst, r.Calls.Amount)
	}
	return errors.Join(r.Calls.Validate(), r.Units.Validate())
}

// LimiterUse says that each attempt of an activity needs a permit.
type LimiterUse struct {
	Limiter string
	Key     string
	// Cost is how many units an attempt is expected to spend.
	Cost int64
	// Rates are those that the code declares.
	Rates Rates
}

// Validate reports what is wrong with the use. Nil is valid.
func (u *LimiterUse) Validate() error {
	switch {
	case u == nil:
		return nil
	case u.Cost < 0 || u.Cost > MaxQuotaAmount:
		return fmt.Errorf("a cost of %d units; it must be between 0 and %d", u.Cost, int64(MaxQuotaAmount))
	}
	return errors.Join(ValidateLimiterName(u.Limiter), ValidateKey(u.Key), u.Rates.Validate())
}

func (u *LimiterUse) fields(c *pack.Codec) {
	c.Array(8)
	pack.Text(c, &u.Limiter)
	pack.Text(c, &u.Key)
	pack.Number(c, &u.Cost)
	pack.Number(c, &u.Rates.Calls.Amount)
	pack.Number(c, &u.Rates.Calls.Window)
	pack.Number(c, &u.Rates.Units.Amount)
	pack.Number(c, &u.Rates.Units.Window)
	pack.Number(c, &u.Rates.Burst)
}

func (u *LimiterUse) describe(l *line) {
	if u == nil {
		return
	}
	if l.quoted("limiter", u.Limiter).quoted("key", u.Key); u.Cost != 0 {
		l.number("cost", int(u.Cost))
	}
}

// ValidateLimiterName reports why a text cannot name a limiter.
func ValidateLimiterName(name string) error { return validatePlainName("limiter", name) }

// LimiterOwner returns the ID whose slot has the rows of a limiter. No instance is stored under it.
func LimiterOwner(limiter string) InstanceID { return InstanceID("limiter:" + limiter) }

// LimitedHTTPCall is the orchestrator of package durablehttp that has rates in its input. All its activities declare
// them as of its start.
const LimitedHTTPCall = "reprise.http.limited_call"
