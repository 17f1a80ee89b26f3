package preview

import (
	"context"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
)

func noRun(context.Context, api.StatusRequest) (api.Instance, error) {
	return api.Instance{}, api.ErrNotFound
}

func TestPreviewOfAnEndlessTreeIsBounded(t *testing.T) {
	for events, wantReads := range map[int64]int{1: history.MaxWantedChildren, maxEvents / 200: 199} {
		f := api.Forecast{
			Instance: api.Instance{Status: history.Failed, HistoryEvents: events},
			Rewind:   history.RewindForecast{Activities: 1, Reruns: make([]history.Rerun, 1), Children: make([]history.WantedChild, 2)},
		}
		reads := 0
		p, err := Rewind(t.Context(), f, "", nil, Source{Status: noRun, Forecast: func(context.Context, api.ForecastRequest) (api.Forecast, error) {
			reads++
			return f, nil
		}})
		if err != nil || reads != wantReads || !p.Incomplete || len(p.RunsAgain) != history.MaxReruns || p.MoreRunAgain != 1+reads-history.MaxReruns {
			t.Errorf("%d reads, %d listed, %d more, %q, %v", reads, len(p.RunsAgain), p.MoreRunAgain, p.Consequences, err)
		}
	}
}

func failed(id history.InstanceID, p history.Plan, children ...history.InstanceID) api.Forecast {
	p.Stage = history.PlanProposed
	f := api.Forecast{Instance: api.Instance{Ref: api.InstanceRef{ID: id}, Status: history.Failed}, Rewind: history.RewindForecast{Plan: &p}}
	for _, child := range children {
		f.Rewind.Children = append(f.Rewind.Children, history.WantedChild{Parent: id, ID: child, MustExist: true})
		p.Steps = append(p.Steps, history.PlannedStep{Kind: history.StepChild, Target: child, Fate: history.FateRun, Reason: history.ReasonRewound})
	}
	if len(p.Objections) > 0 {
		f.Obstacle = "no"
	}
	return f
}

func TestWhatAChildMeansForThePlan(t *testing.T) {
	with := func(codes ...history.Objection) api.Forecast {
		return failed("child", history.Plan{Objections: codes})
	}
	displaced := with(history.ObjectionRepeats)
	displaced.Rewind.QueueAge = 1
	for name, c := range map[string]struct {
		child api.Forecast
		err   error
		want  string // the reason of its step, the objections, and who is reached
	}{
		"failed":       {with(), nil, "rewound [] [child]"},
		"completed":    {api.Forecast{Instance: api.Instance{Status: history.Completed}}, nil, "result-kept [] []"},
		"running":      {api.Forecast{}, nil, "awaited [] []"},
		"purged":       {api.Forecast{}, api.ErrNotFound, "child-gone [repeats] []"},
		"replaced":     {api.Forecast{}, api.ErrExists, "replaced [] []"},
		"locked":       {with(history.ObjectionImpossible), nil, "stays-failed [] []"},
		"displaced":    {displaced, nil, "stays-failed [] []"},
		"at most once": {with(history.ObjectionRepeats), nil, "rewound [repeats] []"},
	} {
		p, err := Rewind(t.Context(), failed("root", history.Plan{}, "child"), "", nil, Source{
			Status:       noRun,
			Forecast:     func(context.Context, api.ForecastRequest) (api.Forecast, error) { return c.child, c.err },
			Displacement: func(context.Context, api.Instance, history.QueueAge) (string, error) { return "too late", nil },
		})
		if err != nil {
			t.Fatal(err)
		}
		got, refused := fmt.Sprintf("%s %s %s", p.Plan.Steps[0].Reason, p.Plan.Objections, p.Reached), len(p.Plan.Objections) > 0
		if got != c.want || refused != (p.Found.Refusal != "") || refused != (p.Consequences == nil) {
			t.Errorf("%s: %s, want %s: %+v", name, got, c.want, p.Preview)
		}
	}
}

func TestLongPlanKeepsTheStepsThatNeedADecision(t *testing.T) {
	typo, mail := history.Decision{Choice: history.Ignore, Step: "mial"}, history.Decision{Choice: history.Ignore, Step: "mail"}
	kept, both := slices.Repeat([]history.PlannedStep{{Fate: history.FateKeep}}, history.MaxPlannedSteps-1), []history.Decision{mail, typo}
	root := failed("root", history.Plan{Guarded: true, Steps: kept, Unused: both}, "child")
	child := failed("child", history.Plan{Guarded: true, MoreSteps: 5, Unused: both[1:], Steps: []history.PlannedStep{
		{Instance: "child", Fate: history.FateKeep}, {Instance: "child", Name: "pay", Fate: history.FateDecide, MayBeFrom: true},
	}})
	for given, want := range map[*history.Guard]*history.Guard{nil: {}, {From: "3", Decisions: both}: {Decisions: both}} {
		p, err := Rewind(t.Context(), root, "", given, Source{
			OpenChild: func(context.Context, api.InstanceRef, string) (history.InstanceID, error) { return "", nil },
			Status:    noRun,
			Forecast: func(_ context.Context, req api.ForecastRequest) (api.Forecast, error) {
				if !reflect.DeepEqual(req.Guard, want) {
					t.Errorf("the child gets %+v, want %+v", req.Guard, want)
				}
				return child, nil
			},
		})
		if err != nil {
			t.Fatal(err)
		}
		last := p.Plan.Steps[history.MaxPlannedSteps-2:]
		if len(last) != 2 || last[0].Target != "child" || last[1].Name != "pay" || last[1].MayBeFrom || p.Plan.MoreSteps != 7 || !slices.Equal(p.Plan.Unused, both[1:]) {
			t.Errorf("it ends with %+v and %d more; unused: %v", last, p.Plan.MoreSteps, p.Plan.Unused)
		}
	}
}

func TestRefusalOutlastsAChildThatDoesNotAnswer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		root := failed("root", history.Plan{Objections: []history.Objection{history.ObjectionImpossible}}, "child")
		p, err := Rewind(t.Context(), root, "", nil, Source{Status: noRun, Forecast: func(ctx context.Context, _ api.ForecastRequest) (api.Forecast, error) {
			<-ctx.Done()
			return api.Forecast{}, ctx.Err()
		}})
		if err != nil || p.Refusal == "" || !p.Incomplete {
			t.Errorf("%+v, %v", p, err)
		}
	})
}

func TestRefusalNamesAllThatRepeatsWouldOverrule(t *testing.T) {
	objecting := func(id history.InstanceID, code history.Objection, children ...history.InstanceID) api.Forecast {
		f := failed(id, history.Plan{Objections: []history.Objection{code}}, children...)
		f.Obstacle = notRewindable + string(code) + " in " + string(id)
		return f
	}
	root := objecting("root", history.ObjectionRepeats, "a", "b", "c", "d", "e", "f", "g")
	p, err := Rewind(t.Context(), root, "", nil, Source{Status: noRun, Forecast: func(_ context.Context, req api.ForecastRequest) (api.Forecast, error) {
		f := objecting(req.Instance.ID, history.ObjectionRepeats)
		f.Rewind.Uncancels = req.Instance.ID == "a"
		return f, nil
	}})
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"repeats in root", "repeats in a", `"a" was canceled`, "repeats in b", "repeats in c", "4 more"} {
		if !strings.Contains(p.Found.Refusal, want) || !strings.Contains(p.Refusal, want[1:]) {
			t.Errorf("%q is missing in %q", want, p.Found.Refusal)
		}
	}
}

func TestRewindSeesTheCopyOfAChild(t *testing.T) {
	p, err := Rewind(t.Context(), failed("root", history.Plan{}, "child"), "", nil, Source{
		Forecast: func(context.Context, api.ForecastRequest) (api.Forecast, error) {
			return failed("child", history.Plan{}), nil
		},
		Status: func(ctx context.Context, req api.StatusRequest) (api.Instance, error) {
			if req.Instance.ID == CopyID("child") {
				return api.Instance{}, nil
			}
			return noRun(ctx, req)
		},
	})
	if err != nil || !p.Plan.Has(history.ObjectionRepeats) || !strings.Contains(p.Refusal, `"child" was restarted or forked`) {
		t.Errorf("%q, %v", p.Refusal, err)
	}
}
