package canceled

import (
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/oldruns"
)

type orch = reprise.Orchestration

var (
	Approved = reprise.NewEvent[bool]("approved")
	Release  = reprise.NewActivity[int, int]("release")
)

func checksItsRace(o *orch) (int, error) {
	first, _ := reprise.Race(o, Approved.Receive(o), o.Timer(time.Hour))
	return first, o.Canceled()
}

func dropsErrors(o *orch, m *reprise.Mutex) bool {
	o.Sleep(time.Hour)                                               // want `goes on after a wait that may have failed: reprise.Orchestration.Sleep`
	_ = o.WaitUntil(func() bool { return true })                     // want `may have failed`
	_ = m.Lock(o)                                                    // want `may have failed`
	_, _ = o.Timer(time.Hour).Await(o)                               // want `may have failed`
	_, _ = reprise.First(o, o.Timer(time.Hour))                      // want `may have failed`
	_, _, _ = reprise.Any(o, o.Timer(time.Hour))                     // want `may have failed`
	if first, _ := reprise.Race(o, o.Timer(time.Hour)); first == 0 { // want `may have failed`
		return false
	}
	_, _ = oldruns.Select(o, o.Timer(time.Hour)) // want `may have failed`
	var yes, _ = Approved.Await(o)               // want `may have failed`
	return yes
}

func needsNoErrors(o *orch) error {
	_, _ = Release.Call(o, 1)
	_ = o.WaitUntilCanceled()
	_ = o.Sleep(time.Hour) //reprisevet:ignore only a pause
	o.Go(func(o *orch) { _ = o.Sleep(time.Hour) })
	for o.Canceled() == nil {
		_ = o.Sleep(time.Hour)
	}
	return o.Shielded(func(o *orch) error {
		_ = o.Sleep(time.Hour)
		return release(o)
	})
}

func release(o *orch) error {
	_, err := Release.Call(o, 1)
	return err
}

func usesTheOuterScope(o *orch) error {
	o.Background(func(*orch) { Release.Start(o, 1) })                        // want `o in Background`
	_ = o.Within(time.Hour, func(*orch) error { return o.Sleep(time.Hour) }) // want `o in Within`
	return o.Shielded(func(inner *orch) error {
		o.Log().Info("cleaning up", "cause", o.Canceled(), "id", o.NewID())
		Release.Start(inner, 1)
		return release(o) // want `uses the orchestration from outside a block: o in Shielded`
	})
}

func cleansUp(o *orch) {
	defer Release.Call(o, 1)                     // want `defers a step that a cancellation refuses`
	defer func() { _, _ = Release.Call(o, 1) }() // want `defers a step`
	defer o.Shielded(func(o *orch) error { _, err := Release.Call(o, 1); return err })
}

func watchesAnotherError(o *orch) error {
	var saga reprise.Saga
	var err error
	defer saga.Compensate(o, &err) // want `hides its error from its saga`
	return release(o)
}

func watchesItsResult(o *orch) (err error) {
	var saga reprise.Saga
	defer saga.Compensate(o, &err)
	return release(o)
}

func registersUndos(o *orch, saga *reprise.Saga) {
	saga.OnFailure(o, "the lease", func(o *orch) error {
		_ = o.Sleep(1)
		return release(o)
	})
}

func startsInMapOrder(o *orch, leases map[string]bool) {
	for lease := range leases { // want `order of a map`
		o.Background(func(o *orch) { o.Log().Info(lease) })
	}
}
