//go:build long

package console_test

import (
	"net/http"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/console"
	"github.com/reprise-run/reprise/internal/testing/oldrules"
	"github.com/reprise-run/reprise/reprisetest"
)

func TestCodeCountsOldRulesOnlyIfARunHasThem(t *testing.T) {
	for _, old := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			r := reprise.NewRegistry()
			if old {
				r = reprise.NewRegistry(oldrules.Option())
			}
			reprise.Bind(r, order, func(o *reprise.Orchestration, _ string) (string, error) { return goOn.Await(o) })
			c := reprisetest.Start(t, r).Client()
			s := &site{t, c.InTaskHub("shop"), console.New(c)}
			s.start("a", `""`)
			s.start("b", `""`)
			w := s.ask("code?hub=shop", nil)
			s.expect(w, http.StatusOK, "No: instances need it")
			for _, text := range []string{">Old rules<", `need it<td class="right">2`, `id="old-rules"`} {
				if strings.Contains(w.Body.String(), text) != old {
					t.Errorf("old rules: %t, but that differs for %q", old, text)
				}
			}
		})
	}
}
