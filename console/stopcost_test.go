//go:build long

package console_test

import (
	"context"
	"net/http"
	"testing"
	"testing/synctest"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/console"
	"github.com/reprise-run/reprise/reprisetest"
)

func TestClusterPageNamesWhatAStopCutsOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		endless := reprise.NewActivity[string, string]("endless")
		r := reprise.NewRegistry()
		reprise.Bind(r, endless, func(ctx context.Context, _ string) (string, error) {
			<-ctx.Done()
			return "", ctx.Err()
		})
		reprise.Bind(r, order, func(o *reprise.Orchestration, in string) (string, error) {
			other := endless.Start(o, in)
			if _, err := endless.Call(o, in, reprise.AtMostOnce()); err != nil {
				return "", err
			}
			return other.Await(o)
		})
		c, mux := reprisetest.Start(t, r).Client(), http.NewServeMux()
		mux.Handle("/admin/flows/", console.New(c))
		s := &site{t, c, mux}
		s.start("a", `""`)
		page := s.ask("cluster", nil)
		s.expect(page, http.StatusOK, `runs 1 attempt of the activity "endless"`)
		s.expect(page, http.StatusOK, "fails with an unknown outcome")
		s.expect(page, http.StatusOK, "Activities that a stop may repeat")
	})
}
