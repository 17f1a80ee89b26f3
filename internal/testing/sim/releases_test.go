//go:build long

package sim

import (
	"context"
	"strings"
	"testing"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/partition/leader"
)

// anyCode is a planted bug: the first node that binds an entity gets its operations, whether they fit or not.
type anyCode struct{ leader.EntityExecutor }

func (a anyCode) Operations(ctx context.Context, req contract.EntityRequest) (history.Batch, error) {
	req.Fit = history.FitAny
	return a.EntityExecutor.Operations(ctx, req)
}

func TestJournalChecker(t *testing.T) {
	j := journaling{sent: 4, acked: []int{1, 3, 4}}
	for _, c := range []struct {
		numbers []int
		want    string
	}{
		{[]int{1, 3, 4}, ""},
		{[]int{1, 3, 4, 2}, ""}, // the outcome of 2 was unknown
		{[]int{1, 2, 4}, "lost"},
		{[]int{1, 2, 2, 3, 4}, "more often"},
		{[]int{1, 4, 3}, "before an earlier one"},
	} {
		if got := j.flawOf(c.numbers); !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%v: %q, want %q", c.numbers, got, c.want)
		}
	}
}
