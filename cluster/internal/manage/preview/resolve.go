package preview

import (
	"slices"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
)

// ResolveActivity says what happens if an activity gets a result or a failure by hand. The forecast is that of its retry.
func ResolveActivity(f api.Forecast, fails bool) history.Preview {
	a := f.Activity
	if a.Task == nil { // it is not pending
		return history.Preview{Refusal: Sentences(f.Obstacle)}
	}
	var s consequences
	if fails {
		s.add("%q fails with your error, and gets no other attempt.", a.Target)
	} else {
		s.add("The code gets your result, as if %q had returned it. Nothing checks that its work was done.", a.Target)
	}
	if a.State == history.ActivityRunning {
		s.add("Attempt %d runs now, and may still have its effect. It is canceled, and its result is ignored.", a.Attempt)
	} else if a.Lost {
		s.add("An earlier attempt may have had its effect.")
	}
	if f.Instance.Status == history.Suspended {
		s.add("The code goes on when the orchestration is resumed.")
	}
	return history.Preview{Consequences: s}
}

// ResolveOperation says the same for the next operation of an entity.
func ResolveOperation(e api.Entity, fails bool) history.Preview {
	held := []history.CauseState{history.CodeEndsProcess, history.CodeUnbound, history.CodeLacksOperation, history.CodePanicked}
	if !slices.ContainsFunc(e.Causes, func(c history.Cause) bool { return c.Kind == history.WaitsForCode && slices.Contains(held, c.State) }) {
		return history.Preview{Refusal: "It is not quarantined and does not wait for code, so it has no operation to resolve."}
	}
	outcome := "Its next operation does not run, and its caller gets your result."
	if fails {
		outcome = "Its next operation fails with your error, without running."
	}
	return history.Preview{Consequences: []string{outcome, "The state stays as it is. The operations behind it get a try."}}
}
