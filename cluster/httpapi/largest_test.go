//go:build long

package httpapi_test

import (
	"strings"
	"sync"
	"testing"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/dose"
)

func TestLargestValues(t *testing.T) {
	dose.FullOnly(t, "moves a lot of data")
	a := start(t, config(t, "n"), registry(new(sync.Map)))
	value := `"` + strings.Repeat("x", history.MaxPayloadBytes-2) + `"`
	a.want("POST /orchestrators/gate/large "+value, 202, "…")
	a.want("POST /instances/large/raiseEvent/open "+value, 202, "")
	must(a.node.Runs().Wait(t.Context(), api.WaitRequest{Instance: api.InstanceRef{Hub: history.DefaultTaskHub, ID: "large"}, Ended: true}))
	got := a.do("GET /instances/large")
	if got.status != 200 || !strings.Contains(got.body, `"input":`+value) || !strings.Contains(got.body, `"output":`+value) {
		t.Errorf("got %d with %d bytes: %.200s", got.status, len(got.body), got.body)
	}
	a.want("POST /instances/large/restart?allowRepeats=true", 202, "…")
}
