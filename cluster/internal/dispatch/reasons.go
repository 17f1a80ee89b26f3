package dispatch

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/builtin"
	"github.com/reprise-run/reprise/internal/reason"
)

// IsIdleTimer reports whether a cause is a timer that lets no code go on. One at the last time, as that of
// WaitUntilCanceled, is never due, and that of the deadline cancels.
func IsIdleTimer(c history.Cause, in api.Instance) bool {
	return c.Kind == history.WaitsForTimer && (c.Until.Equal(history.LastTime) || c.Until.Equal(in.Deadline))
}

// withReasons applies [Explainer.withReason] to a status.
func (ex *Explainer) withReasons(work history.Work, in api.Instance, hints NameHints) api.Instance {
	in.Causes, in.Waiting = slices.Clone(in.Causes), slices.Clone(in.Waiting)
	for i, c := range in.Causes {
		if in.Causes[i] = ex.withReason(work, c, hints); c.Kind == history.WaitsForCode && c.State == history.CodeUnbound {
			in.Parked = in.Causes[i].Reason
		} else if c.State == history.ActivityUnbound {
			if line := slices.Index(in.Waiting, c.String()); line >= 0 {
				in.Waiting[line] = in.Causes[i].String()
			}
		}
	}
	return in
}

// withReason gives a cause of an instance its code, and the sentence for people in the place of the stored text.
func (ex *Explainer) withReason(work history.Work, c history.Cause, hints NameHints) history.Cause {
	c = c.WithCode()
	r := reasonOf(c)
	switch {
	case awaitsWorkers(work, c) && ex.directory.AllSilent(work):
		before := ""
		if c.Kind == history.WaitsForTurn && c.Reason != "" {
			before = c.Reason + "; "
		}
		setReason(&c, before, reason.WorkersSilent)
		return c
	case (r.Code == reason.UnknownName || r.Code == reason.NoWorker) && c.OnWorker && ex.directory.WantedBySDK(work):
		setReason(&c, "", reason.WorkerCame)
		return c
	case ex.awaitsNewToken(work, c):
		if r.Code != reason.ActivityUnbound {
			setReason(&c, "", reason.WorkersBusy)
		}
		c.Reason = "the tokens of its workers have expired; they connect again when they have finished their running work"
		return c
	case r.Code == reason.UnknownName:
		if c.Subject, r.Subject = work.Name, fmt.Sprintf("%q", work.Name); work.Version != "" {
			r.Subject += fmt.Sprintf(" in version %q", work.Version)
		}
		if activity, isBuiltIn := builtin.Needs(work.Name); isBuiltIn {
			c.Reason = fmt.Sprintf("no running node or worker binds activity %q", activity) + reason.Offer(ex.SimilarName(work, c, hints))
			return c
		}
	}
	c.Reason = r.Sentence(c.Reason) + reason.Offer(ex.SimilarName(work, c, hints))
	return c
}

// awaitsWorkers reports whether a cause would pass by itself if the connected workers of other SDKs answered.
func awaitsWorkers(work history.Work, c history.Cause) bool {
	switch reason.Code(c.Code) {
	case reason.WorkersFull, reason.WorkersBusy, reason.WorkerBusy, reason.UnknownName, reason.NoWorker:
		return c.OnWorker
	}
	return c.OnWorker && c.Kind == history.WaitsForTurn && !c.Began.IsZero() && work.Kind != history.EntityWork // operations may be long
}

// NameHints keeps the results of [Explainer.SimilarName] during one answer, because a list may have one name in all its rows.
type NameHints map[history.Work]string

// SimilarName returns a known name that is similar to the unknown one for which a cause waits, or "". work is that of its
// instance, or has the name of its group.
func (ex *Explainer) SimilarName(work history.Work, c history.Cause, hints NameHints) string {
	switch reason.Code(c.Code) {
	case reason.UnknownName:
	case reason.ActivityUnbound:
		work = history.Work{Hub: work.Hub, Kind: history.ActivityWork, Name: cmp.Or(c.Target, work.Name)}
	default:
		return ""
	}
	name, done := hints[work]
	if !done && (work.Kind != history.ActivityWork || !ex.directory.Wants(work)) { // filters ignore case
		name = reason.Meant(work.Name, slices.Concat(ex.goNames.Known(work.Kind), ex.goIndex.NamesOf(work.Hub, work.Kind), ex.directory.NamesInFilters(work)))
		hints[work] = name
	}
	return name
}

// reasonOf returns the reason of a cause, also if it was stored without a code.
func reasonOf(c history.Cause) reason.Reason {
	c = c.WithCode()
	return reason.Code(c.Code).With(c.Subject)
}

// setReason replaces the reason of a cause. Its sentence follows the text before.
func setReason(c *history.Cause, before string, code reason.Code, subject ...string) {
	c.Code, c.Subject, c.NeedsPerson = string(code), strings.Join(subject, ", "), code.NeedsPerson()
	c.Reason = before + code.Text(subject...)
}
