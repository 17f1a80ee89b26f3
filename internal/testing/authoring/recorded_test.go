package authoring_test

import (
	"testing"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/engine"
)

// The steps of the recipe "We shipped a bad release" in docs/develop/versioning.md.
var (
	stepA  = reprise.NewActivity[int, int]("double")
	stepB  = reprise.NewActivity[reprise.None, int]("never")
	childA = reprise.NewOrchestrator[int, int]("double")
)

type steps func(*reprise.Orchestration) error

func callA(o *reprise.Orchestration) error      { return errorOf(stepA.Call(o, 1)) }
func callLocalA(o *reprise.Orchestration) error { return errorOf(stepA.Call(o, 1, reprise.Local())) }
func callChildA(o *reprise.Orchestration) error { return errorOf(childA.Call(o, 1)) }
func callB(o *reprise.Orchestration) error      { return errorOf(stepB.Call(o, reprise.None{})) }

func errorOf(_ int, err error) error { return err }

func inOrder(all ...steps) steps {
	return func(o *reprise.Orchestration) error {
		for _, step := range all {
			if err := step(o); err != nil {
				return err
			}
		}
		return nil
	}
}

func ifRecorded(step reprise.NamedStep, then, otherwise steps) steps {
	return func(o *reprise.Orchestration) error {
		if o.Recorded(step) {
			return then(o)
		}
		return otherwise(o)
	}
}

// registry binds an orchestrator that takes the steps twice, as a loop does.
func (s steps) registry() *reprise.Registry {
	r := with(func(o *reprise.Orchestration, _ int) (any, error) { return nil, inOrder(s, s)(o) })()
	reprise.Bind(r, childA, func(*reprise.Orchestration, int) (int, error) { return 0, nil })
	return r
}

// mustFit checks that the steps fit the history that other ones write.
func (s steps) mustFit(t *testing.T, writer steps) {
	t.Helper()
	written := both(t, writer.registry, "test", "1")
	output(t, written)
	program, err := s.registry().OrchestratorOf("test", "")
	if err != nil {
		t.Fatal(err)
	}
	x := engine.New(program, engine.Identity{})
	defer unload(x)
	if err := x.Replay(written.recorded); err != nil {
		t.Errorf("%v\n%s", err, written.history())
	}
}

// Release 3 fits the histories of all three releases, in each row of the recipe.
func TestRecordedRepairsARelease(t *testing.T) {
	added := func(o *reprise.Orchestration) error {
		if o.Recorded(stepA) || o.Patched("a") {
			return callA(o)
		}
		return nil
	}
	ab, ba := inOrder(callA, callB), inOrder(callB, callA)
	for name, releases := range map[string][3]steps{
		"added":                  {callB, ab, inOrder(added, callB)},
		"removed":                {ab, callB, inOrder(ifRecorded(stepA, callA, inOrder()), callB)},
		"replaced":               {callA, callB, ifRecorded(stepA, callA, callB)},
		"child of the same name": {callA, callChildA, ifRecorded(stepA, callA, callChildA)},
		"reordered":              {ab, ba, ifRecorded(stepA, ab, ba)},
	} {
		t.Run(name, func(t *testing.T) {
			for _, writer := range releases {
				releases[2].mustFit(t, writer)
			}
		})
	}
}

// An execution that heard false hears it again on replay, even if it began that very step next. Otherwise the
// step would run once more. Its history also fits when the question is removed.
func TestRecordedKeepsItsAnswer(t *testing.T) {
	for name, c := range map[string]struct {
		step reprise.NamedStep
		call steps
	}{"activity": {stepA, callA}, "local": {stepA, callLocalA}, "child": {childA, callChildA}} {
		t.Run(name, func(t *testing.T) {
			asking := inOrder(ifRecorded(c.step, c.call, inOrder()), c.call)
			asking.mustFit(t, asking)
			c.call.mustFit(t, asking)
		})
	}
}
