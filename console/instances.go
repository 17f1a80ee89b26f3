package console

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/actions"
	"github.com/reprise-run/reprise/internal/bulkview"
)

// pageRows is how many rows a page of a list has.
const pageRows = 50

// instances answers: which, and how many?
type instances struct {
	client.Page
	Filter   client.Filter
	Filtered bool
	// Narrowed says that the filter has more than a status.
	Narrowed bool
	// Mistake is what is wrong with the filter.
	Mistake error
	// Statuses and Total count what fits the filter, whatever its status. They are only valid if Counted is set.
	Statuses []statusCount
	Total    int64
	Counted  bool
	// ByTag counts what fits the filter by the tag of the parameter "by-tag".
	ByTag tagCounts
	// Nothing is what to say if the filter fits nothing.
	Nothing string
	// Newer are the instances that have begun since the page was opened.
	Newer client.Page
	// Children are those of the row that is unfolded.
	Children client.Page
}

func loadInstances(ctx context.Context, v *visit) (_ any, err error) {
	v.trimFilter(ctx)
	var l instances
	if l.Filter, l.Mistake = parseFilter(v.query); l.Mistake != nil {
		return l, nil
	}
	query := filterQuery(l.Filter)
	l.Filtered = len(query) > 0
	query.Del("status")
	l.Narrowed = len(query) > 0
	if err := l.count(ctx, v); err != nil {
		return nil, err
	}
	l.ByTag = countByTag(ctx, v, l.Filter)
	l.Filter.TopLevel = l.Filter.TopLevel || !l.Filtered // a search finds children, too
	if err := l.readRows(ctx, v); err != nil {
		return nil, err
	}
	if l.Filtered && len(l.Instances) == 0 && l.Cursor == "" {
		l.Nothing = bulkview.NothingFits(ctx, v.client, l.Filter)
	}
	if err := v.findParents(ctx, l.Instances); err != nil {
		return nil, err
	}
	for _, in := range l.Instances {
		if string(in.ID) == v.Get("open") {
			l.Children, err = v.client.ListPage(ctx, childrenOf(in), client.WithPageSize(pageRows/5))
			return l, err
		}
	}
	return l, nil
}

// countPatience is how long a list waits for its count. For most filters, the leaders must look at each instance.
const countPatience = time.Second

// count counts the instances of the filter, unless that takes long.
func (l *instances) count(ctx context.Context, v *visit) error {
	brief, cancel := context.WithTimeout(ctx, countPatience)
	defer cancel()
	anyStatus := l.Filter
	anyStatus.Status = nil
	counts, err := v.client.CountBy(brief, anyStatus, client.ByStatus)
	if l.Counted = err == nil || errors.Is(err, client.ErrIncomplete); !l.Counted && brief.Err() == nil { // the page says both
		return err
	}
	l.Statuses, l.Total = statusCounts(counts)
	return nil
}

// Matches says how many instances fit the filter.
func (l instances) Matches() string {
	var n int64
	for _, s := range l.Statuses {
		if len(l.Filter.Status) == 0 || slices.Contains(l.Filter.Status, s.Status) {
			n += s.Count
		}
	}
	switch {
	case !l.Counted:
		return "It takes too long to count these instances. Each action counts them before it asks you."
	case !l.Filtered:
		return count(n, "instance") + ", including children"
	}
	return count(n, "instance")
}

// readRows reads the page. The parameter "newest" keeps new instances from pushing its rows down.
func (l *instances) readRows(ctx context.Context, v *visit) error {
	newest, err := history.ParsePast(v.Get("newest"), time.Now())
	if err != nil {
		return inputError{err}
	}
	shown, newer := l.Filter, l.Filter
	if !newest.IsZero() {
		edge := newest.Add(1) // it only narrows the filter
		if shown.Created.To.IsZero() || edge.Before(shown.Created.To) {
			shown.Created.To = edge
		}
		if edge.After(newer.Created.From) {
			newer.Created.From = edge
		}
		if l.Newer, err = v.client.ListPage(ctx, newer, client.WithPageSize(pageRows/2)); err != nil {
			return err
		}
	}
	l.Page, err = v.client.ListPage(ctx, shown, client.WithPageSize(pageRows), client.WithCursor(v.Get("cursor")))
	if newest.IsZero() && v.Get("cursor") == "" && len(l.Instances) > 0 {
		v.query.Set("newest", iso(l.Instances[0].Created))
	}
	return err
}

// childrenOf returns the filter for the children of an instance. Its times keep the search short. They leave
// room for messages that are late, and for clocks that differ.
func childrenOf(in client.Instance) client.Filter {
	f := client.Filter{Parent: in.ID, Created: client.Period{From: in.Created.Add(-time.Minute)}}
	if in.Status.Ended() {
		f.Created.To = in.Completed.Add(time.Minute)
	}
	return f
}

// Actions returns what a job can do with the instances of the filter.
func (l instances) Actions() (all []history.Action) {
	for _, a := range actions.Table {
		action := history.Action(a.Name)
		fits := len(l.Filter.Status) == 0 || action == history.Rewind || slices.ContainsFunc(l.Filter.Status, history.Change{Action: action}.Fits)
		if a.OnlyParked {
			fits = l.Filter.WaitsFor == history.WaitsForCode.String()
		}
		if a.Activities { // an outcome is given with the command
			fits = !a.Outcome && strings.HasPrefix(l.Filter.WaitsFor, history.WaitsForActivity.String())
		}
		if fits {
			all = append(all, action)
		}
	}
	return all
}

// Brief says in a few words why an instance has its status.
func (l instances) Brief(in client.Instance) string {
	wait, _ := history.ParseWait(l.Filter.WaitsFor)
	switch {
	case len(in.ToCheck) > 0 && (wait.Kind == history.WaitsForCheck || in.Failure == nil && len(in.Causes) == 0):
		return history.BriefReason("to check: " + history.DescribeSteps(in.ToCheck))
	case in.Failure != nil:
		return history.BriefReason(history.JoinLines(in.Failure.Text()))
	case len(in.Causes) == 0:
		return ""
	}
	c := in.Causes[0]
	text := "waits for " + awaited(c)
	if c.LastFailure != "" {
		text += " after: " + c.LastFailure
	}
	return history.BriefReason(text)
}

// Duration says how long an instance took, or has taken so far. It is empty before a scheduled start.
func (instances) Duration(in client.Instance) string {
	end, suffix := in.Completed, ""
	if !in.Status.Ended() {
		end, suffix = time.Now(), " so far"
	}
	if in.ScheduledStart.After(end) {
		return ""
	}
	return duration(took(in, end)) + suffix
}

// took returns for how long an instance has run at some time. The wait for a scheduled start does not count.
func took(in client.Instance, at time.Time) time.Duration {
	if in.ScheduledStart.After(in.Created) && !in.ScheduledStart.After(at) {
		return at.Sub(in.ScheduledStart)
	}
	return max(at.Sub(in.Created), 0)
}
