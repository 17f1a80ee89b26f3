package reprisetest_test

import (
	"encoding/json"
	"testing"
	"testing/synctest"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/reprisetest"
)

func TestInterceptorSeesNameAndVersion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ship := reprise.NewOrchestrator[string, string]("ship").Version("2.0")
		r := reprise.NewRegistry(reprise.WithOrchestratorInterceptor(func(reprise.OrchestratorFunc) reprise.OrchestratorFunc {
			return func(c *reprise.OrchestrationCall, _ history.Payload) (history.Payload, error) {
				return json.Marshal(c.Name() + " " + c.Version())
			}
		}))
		reprise.Bind(r, ship, func(_ *reprise.Orchestration, item string) (string, error) { return item, nil })
		if got, err := client.Execute(t.Context(), reprisetest.Start(t, r).Client(), ship, "lamp"); got != "ship 2.0" || err != nil {
			t.Errorf("the interceptor has seen %q, %v", got, err)
		}
	})
}
