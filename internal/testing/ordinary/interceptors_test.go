package ordinary

import (
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
)

func TestInterceptorWrapsOrRepeatsTheFunction(t *testing.T) {
	type call = reprise.OrchestrationCall
	second := false
	for name, around := range map[string]func(c *call, next func(*call) error) error{
		"limit": func(c *call, next func(*call) error) error {
			return c.Within(30*time.Minute, func(o *orch) error { return next(&call{Orchestration: o}) })
		},
		"again": func(c *call, next func(*call) error) error {
			second = false
			_ = next(c)
			second = true
			return next(c)
		},
	} {
		interceptor := reprise.WithOrchestratorInterceptor(func(next reprise.OrchestratorFunc) reprise.OrchestratorFunc {
			return func(c *call, in history.Payload) (out history.Payload, err error) {
				err = around(c, func(c *call) (err error) { out, err = next(c, in); return err })
				return out, err
			}
		})
		t.Run(name, func(t *testing.T) {
			underEachRules(t, story{code: func(o *orch) error {
				if name == "again" && !second {
					return failAfter(o, time.Second/2)
				}
				paid := false
				Pay.Handle(o, func(int) (none, error) { paid = true; return none{}, nil })
				return o.WaitUntil(func() bool { return paid })
			}, meanwhile: func(t *testing.T, c *client.Client) { _, _ = client.Update(within(t, time.Second), c, "story", Pay, 1) }, end: "Completed 1s"}.run, interceptor)
		})
	}
}
