package client

import (
	"context"
	"slices"
	"strings"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/timeline"
)

// Timeline returns when the steps of an orchestration's current execution ran, with the attempts and back-offs
// of its activities. Many steps are folded; ask again with the From and To of a row to divide it. The error is
// [ErrNotFound] if there is no such orchestration.
func (c *Client) Timeline(ctx context.Context, id history.InstanceID, q timeline.Query) (timeline.Timeline, error) {
	return c.TimelineOf(ctx, id, "", q)
}

// TimelineOf is [Client.Timeline] for the current execution, or for one of [Instance].Earlier.
func (c *Client) TimelineOf(ctx context.Context, id history.InstanceID, execution history.ExecutionID, q timeline.Query) (timeline.Timeline, error) {
	t, err := Do(ctx, c, api.GetTimeline, api.TimelineParams{ID: id, Execution: execution, Query: q})
	for i := range t.Rows {
		showLastError(&t.Rows[i])
	}
	return t, err
}

// showLastError gives the newest attempt with an encrypted error its text, if the client could decrypt that. The cluster
// sends this error in the place of a panic, because it cannot shorten it.
func showLastError(r *timeline.Row) {
	f := r.Panic
	if f == nil || f.Type == history.FailurePanic {
		return
	}
	r.Panic = nil
	for i, s := range slices.Backward(r.Segments) {
		if note, ok := strings.CutPrefix(s.Error, history.EncryptedText); ok {
			r.Segments[i].Error = f.Text() + note
			return
		}
	}
}

// HistoryLines returns a page of the current execution's history, as lines for people. The cluster does the
// filtering. Programs should read [Client.History] instead. The error is [ErrNotFound] if there is no such
// orchestration.
func (c *Client) HistoryLines(ctx context.Context, id history.InstanceID, q timeline.LineQuery) (timeline.Lines, error) {
	return c.HistoryLinesOf(ctx, id, "", q)
}

// HistoryLinesOf is [Client.HistoryLines] for the current execution, or for one of [Instance].Earlier.
func (c *Client) HistoryLinesOf(ctx context.Context, id history.InstanceID, execution history.ExecutionID, q timeline.LineQuery) (timeline.Lines, error) {
	q.Match = strings.ToValidUTF8(q.Match, "?")
	page, err := Do(ctx, c, api.GetHistoryLines, api.HistoryLinesParams{ID: id, Execution: execution, LineQuery: q})
	if err == nil && c.decrypts != nil && (q.Match != "" || slices.ContainsFunc(page.Lines, isEncrypted)) {
		return c.decryptedLines(ctx, id, execution, q)
	}
	return page, err
}

func isEncrypted(l timeline.Line) bool {
	return l.Input == history.EncryptedText || l.Output == history.EncryptedText || strings.HasSuffix(l.Failure, history.EncryptedText)
}

// decryptedLines makes a page from the events themselves, because the cluster decrypts nothing for its callers.
func (c *Client) decryptedLines(ctx context.Context, id history.InstanceID, execution history.ExecutionID, q timeline.LineQuery) (timeline.Lines, error) {
	pager := timeline.NewPager(q)
	for e, err := range c.History(ctx, id, execution) {
		if err != nil {
			return timeline.Lines{}, err
		}
		if !pager.Add(e) {
			break
		}
	}
	return pager.Page(), nil
}
