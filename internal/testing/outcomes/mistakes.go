//go:build long

package outcomes

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
)

// idleLimit is how long an attempt without a time limit may give no sign of life.
const idleLimit = 10 * time.Minute

// These errors have no code, so the code of a program knows them only by their text.
const outage = "trouble with the service"

var (
	errUnavailable = errors.New(outage + ": 503 for " + secret)
	errBrokenOff   = fmt.Errorf("%s: %w", outage, io.ErrUnexpectedEOF)
)

func isOutage(err error) bool { return strings.Contains(err.Error(), outage) }

// quote is a result with a field, and renamedQuote is what the bad release takes it for.
type (
	quote        struct{ Receipt receipt }
	renamedQuote struct{ Voucher receipt }
)

var (
	actQuote        = reprise.NewActivity[call, quote]("act.quote")
	actRenamedQuote = reprise.NewActivity[call, renamedQuote](actQuote.Name())
)

func (c code) quote(ctx context.Context, in call) (quote, error) {
	r, err := c.act(ctx, in)
	return quote{r}, err
}

// quotedActivity is the orchestrator's side of a step that is Renamed.
func (f frame) quotedActivity(o *reprise.Orchestration, s Step, in call) (receipt, error) {
	if f.process.release == badRelease {
		q, err := callActivity(o, f, s, actRenamedQuote, refund, in)
		return q.Voucher, err
	}
	q, err := callActivity(o, f, s, actQuote, refund, in)
	return q.Receipt, err
}

// sendGarbage sends the event of a step without data, and with data of another type. The cluster may refuse that.
func (o *order) sendGarbage(ctx context.Context, s Step) {
	for _, data := range []history.Payload{nil, history.Payload(`{"receipt":7}`)} {
		if err := o.client.RaiseEvent(ctx, o.currentRoot(), s.Path, data); ctx.Err() == nil && !errors.Is(err, client.ErrInvalid) {
			o.tolerate("raise garbage for "+s.Path, err)
		}
	}
}

// beginsBadly reports whether the first release of a case is the bad one.
func (c Case) beginsBadly() bool { return overlap(c.features(), badInRelease) }

// patience returns the time in which each program must end. It may wait in a queue for all that are Silent.
func (c Case) patience() time.Duration {
	silent := slices.DeleteFunc(c.features(), func(f Feature) bool { return f != Silent })
	return patience + time.Duration(len(silent))*idleLimit
}
