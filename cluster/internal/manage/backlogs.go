package manage

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/reprise-run/reprise/history"
)

const (
	// maxRankedKeys is how many keys a queue may have to be sorted by backlog. Each page reads them all.
	maxRankedKeys = 50_000
	// rankedAtOnce is how many keys one read gets.
	rankedAtOnce = 1000
	// atBacklog begins a position in that order. The backlog and the key follow.
	atBacklog = "backlog:"
)

// queueByBacklog is [Flow.Queue] with [history.QueueQuery].ByBacklog. The owner has its keys in the order of their names.
func (fl *Flow) queueByBacklog(ctx context.Context, hub history.TaskHub, q history.QueueQuery) (history.QueueDetail, error) {
	from, isPosition := parseBacklogPosition(q.From)
	if q.Key != nil || q.From != "" && !isPosition {
		return fl.Queue(ctx, hub, q)
	}
	most := cmp.Or(q.Max, 100)
	var first []history.QueueKeyState
	for part := (history.QueueQuery{Queue: q.Queue, Max: rankedAtOnce}); ; {
		d, err := fl.Queue(ctx, hub, part)
		if err != nil {
			return d, err
		}
		if d.Keys > maxRankedKeys {
			return fl.Queue(ctx, hub, history.QueueQuery{Queue: q.Queue, Max: q.Max})
		}
		for _, k := range d.KeyStates {
			if !isPosition || byBacklog(k, from) >= 0 {
				first = append(first, k)
			}
		}
		slices.SortFunc(first, byBacklog)
		first = first[:min(len(first), most+1)]
		if part.From = d.Next; part.From != "" {
			continue
		}
		if d.KeyStates, d.ByBacklog = first[:min(len(first), most)], true; len(first) > most {
			d.Next = fmt.Sprintf("%s%d:%s", atBacklog, first[most].Waiting, first[most].Key)
		}
		return d, nil
	}
}

func byBacklog(a, b history.QueueKeyState) int {
	return cmp.Or(cmp.Compare(b.Waiting, a.Waiting), cmp.Compare(a.Key, b.Key))
}

func parseBacklogPosition(text string) (_ history.QueueKeyState, ok bool) {
	text, ok = strings.CutPrefix(text, atBacklog)
	number, key, _ := strings.Cut(text, ":")
	waiting, err := strconv.ParseInt(number, 10, 64)
	return history.QueueKeyState{Key: key, Waiting: waiting}, ok && err == nil
}
