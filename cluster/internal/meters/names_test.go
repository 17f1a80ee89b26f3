package meters

import (
	"fmt"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/partition/leader"
)

// Clients and programs can use any number of names, but metrics must not grow with them.
func TestNamesWithMetricsAreBounded(t *testing.T) {
	m := newNameMetrics()
	for i := range maxNames + 500 {
		m.began(fmt.Sprint("o", i))
		m.attemptEnded("a\xff", contract.ActivityResult{Ran: time.Second}) // no valid text, as Prometheus wants it
		m.orchestrationEnded(leader.Ended{Name: fmt.Sprint("never-ran", i), Status: history.Terminated})
	}
	m.orchestrationEnded(leader.Ended{Name: "o7", Status: history.Failed, Ran: true})
	for what, got := range map[string][2]int{
		"names of orchestrators that began": {testutil.CollectAndCount(m.started), maxNames + 1},
		"outcomes of orchestrators":         {testutil.CollectAndCount(m.ended), 4 * (maxNames + 1)},
		"outcomes of activities":            {testutil.CollectAndCount(m.attempts), 3 * 2}, // with "other"
		"other orchestrations":              {int(testutil.ToFloat64(m.started.WithLabelValues(otherNames))), 500},
	} {
		if got[0] != got[1] {
			t.Errorf("%s: %d, want %d", what, got[0], got[1])
		}
	}
}

func TestExpectedNamesLeaveRoom(t *testing.T) {
	m := newNameMetrics()
	var listed []string
	for i := range 2 * maxNames {
		listed = append(listed, fmt.Sprint("o", i))
	}
	m.orchestrators.expect(listed)
	if got := testutil.CollectAndCount(m.started); got != maxExpectedNames+1 {
		t.Errorf("%d series, want %d", got, maxExpectedNames+1)
	}
	if got := m.orchestrators.series("runs", true).label; got != "runs" {
		t.Errorf("a name that runs has the label %q", got)
	}
}
