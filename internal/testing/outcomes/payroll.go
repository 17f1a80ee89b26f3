//go:build long

package outcomes

import (
	"context"
	"maps"
	"slices"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
)

var (
	payroll = reprise.NewOrchestrator[wages, none]("payroll")
	payout  = reprise.NewOrchestrator[string, receipt]("payout")
)

// wages is the input of a payroll.
type wages struct {
	Program string
	Payees  []string `json:",omitempty"`
}

// payroll pays each of its steps, in an order that a replay may not repeat.
//
//reprisevet:ignore the range over a map is the mistake of this scene
func (c code) payroll(o *reprise.Orchestration, in wages) error {
	program, steps, paid := c.order(in.Program).program, c.order(in.Program).steps, report{}
	order := maps.Keys(steps)
	if program.has(Resorts) {
		paths := slices.Sorted(order)
		if c.process.release == release2 {
			slices.Reverse(paths)
		}
		order = slices.Values(paths)
	}
	for path := range order {
		if err := c.pay(o, steps[path], paid); err != nil {
			return err
		}
		if err := o.Sleep(lag); err != nil {
			return err
		}
	}
	return nil
}

// pay charges for a step of a scene, and shows the receipt.
func (c code) pay(o *reprise.Orchestration, s Step, paid report) (err error) {
	c.at(Reached, s.Path)
	var r receipt
	switch {
	case s.has(ByChild):
		r, err = payout.Call(o, s.Path)
	case s.has(Local):
		r, err = act.Call(o, call{Path: s.Path}, reprise.Local())
	default:
		r, err = act.Call(o, call{Path: s.Path})
	}
	if err != nil {
		return err
	}
	c.at(Passed, s.Path)
	paid.of(s.Path).Receipt = r
	return paid.show(o)
}

func payOut(o *reprise.Orchestration, path string) (receipt, error) {
	return act.Call(o, call{Path: path})
}

// playPayroll waits for the end of the run, and terminates it if it is parked.
func (o *order) playPayroll(ctx context.Context, e *evidence) error {
	in := wages{Program: o.name}
	if o.program.has(Listed) {
		in.Payees = slices.Sorted(maps.Keys(o.steps))
	}
	h, err := client.Run(ctx, o.client, payroll, in, client.WithID(o.currentRoot()))
	for ended := false; err == nil && !ended && pause(ctx, longLimit); {
		var status client.Instance
		status, err = o.client.Status(ctx, h.ID())
		if ended = status.Status.Ended(); status.Parked != "" {
			o.note("it is parked: %s", status.Parked)
			o.meet(Terminate)
			o.tolerate("terminate", o.client.Terminate(ctx, h.ID(), nil))
		}
	}
	if err == nil {
		o.settle(e, judge.payments)
	}
	return err
}

// payments checks that no step is paid twice, that each has its own receipt, and that a run which has
// completed has paid all.
func (j judge) payments() {
	j.keys()
	j.sceneEnds(nil)
	end := j.runs[j.root]
	for _, s := range j.program.Steps {
		own := slices.DeleteFunc(slices.Clone(j.effects), func(f effect) bool { return f.Path != s.Path })
		switch saw := end.seen[s.Path]; {
		case len(own) > 1:
			j.complain(callActsOnce, "%s has the key %q, and %s has %q", own[0].receipt, own[0].key, own[1].receipt, own[1].key)
		case end.Status != history.Completed && (saw == nil || parksLater.excuses(j.twoReleases && !j.program.has(Listed))):
		case saw == nil || len(own) == 0 || own[0].receipt != saw.Receipt:
			j.complain(successIsReal, "%s has %d effects, and %s saw %+v", s.Path, len(own), end.ID, saw)
		}
	}
}
