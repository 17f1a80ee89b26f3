//go:build long

package reprisetest_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/reprisetest"
)

func TestUnknownTagFailsItsCallInGo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, typo := newPayments(), reprise.ChildTags(map[string]string{"reprise.queueKey": "acme"})
		parent := reprise.NewOrchestrator[int, []string]("mistypes")
		desk := reprise.NewEntity[int]("desk")
		open := reprise.NewOperation[int, string](desk, "open")
		reprise.Bind(p.Registry, open, func(e *reprise.EntityContext, _ *int, cents int) (string, error) {
			_, err := settleBill.StartDetached(e, dueBill{Cents: cents}, typo)
			return fmt.Sprint(err), nil
		})
		reprise.Bind(p.Registry, parent, func(o *reprise.Orchestration, cents int) (all []string, _ error) {
			bill := dueBill{Cents: cents}
			_, called := settleBill.Call(o, bill, typo)
			_, detached := settleBill.StartDetached(o, bill, typo)
			sent := reprise.StartAndSend(o, settleBill, bill, reprise.NewEvent[int]("paid"), 1, typo, reprise.ChildID("bill"))
			for _, err := range []error{called, detached, sent, o.SetTag("reprise.queueKey", "acme")} {
				all = append(all, fmt.Sprint(err))
			}
			return all, nil
		})
		c := reprisetest.Start(t, p.Registry).Client()
		all, err := client.Execute(t.Context(), c, parent, 42)
		wantKinds(t, err, nil)
		byEntity, err := client.CallEntity(t.Context(), c, desk.Key("1"), open, 42)
		wantKinds(t, err, nil)
		for i, text := range append(all, byEntity) {
			if !strings.Contains(text, `tag "reprise.queueKey" is unknown`) {
				t.Errorf("call %d: %s", i, text)
			}
		}
		p.want(t)
	})
}
