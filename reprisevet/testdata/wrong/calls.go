package wrong

import (
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/reprisevet/testdata/shop"
)

var now = time.Now

func chains(o *reprise.Orchestration) {
	shop.Stamp()                                        // want `^orchestrator reads the clock: shop.Stamp -> shop.stamp -> deep.Clock.Read -> time.Now \(deep.go:8\); use o.Now\(\)$`
	shop.Clock.Read()                                   // want `deep.Clock.Read -> time.Now`
	ping(3)                                             // want `wrong.ping -> wrong.pong -> time.Now`
	now()                                               // want `wrong.now -> time.Now`
	o.WaitUntil(isLate)                                 // want `wrong.isLate -> time.Now` `may have failed`
	o.Go(func(o *reprise.Orchestration) { time.Now() }) // want `clock`
	shop.Late(o)                                        // reported where it is declared
}

func ping(n int) { pong(n) }

func pong(n int) {
	if n > 0 {
		ping(n - 1)
	}
	time.Now()
}

func isLate() bool { return time.Now().Hour() > 20 }

func bind(r *reprise.Registry) {
	hour := func() int { return time.Now().Hour() }
	reprise.Bind(r, reprise.NewOrchestrator[int, int]("hour"), func(o *reprise.Orchestration, _ int) (int, error) {
		return hour(), nil // want `clock: hour -> time.Now`
	})
}

type alias = reprise.Orchestration

func throughAlias(*alias)                    { time.Now() } // want `clock`
func interceptor(*reprise.OrchestrationCall) { time.Now() } // want `clock`
func section(*reprise.Section)               { time.Now() } // want `clock`
func retryHandler(reprise.RetryContext)      { time.Now() } // want `clock`
