//go:build long

package outcomes

import (
	"errors"
	"fmt"
	"slices"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
)

// A child runs on until its rewound parent calls it again. If it cannot go back by then, the parent is suspended, and
// says what to do: rewind the child with its parents, and then resume. The operator follows that advice.

// errBlocked ends the wait for a program in which a parent is suspended like that.
var errBlocked = errors.New("a child could not go back")

// blockage is what the operator remembers for that. Only the goroutine of the order uses it.
type blockage struct {
	// wanted is the step that the last rerun has named, and notedEffects and notedPaths are the lengths of
	// [evidence].writtenOff and [evidence].redone before it.
	wanted                   point
	notedEffects, notedPaths int
	// blocked is the parent as it was found, until it is resumed. advised is set once the operator has rewound its child.
	blocked client.Instance
	advised bool
}

// isBlocked reports whether the cluster has suspended a run. The fates give no reason, and a suspension from above names its run.
func isBlocked(in client.Instance) bool {
	return slices.ContainsFunc(in.Causes, func(c history.Cause) bool {
		return c.Kind == history.WaitsForResume && c.Reason != "" && c.Subject == ""
	})
}

// attendBlocked resumes a parent that has gone back with its child. Before that, it would use the old result.
func (o *order) attendBlocked(in client.Instance) error {
	switch {
	case !o.advised:
		o.blocked = in
		return errBlocked
	case in.Execution == o.blocked.Execution:
		return nil
	}
	o.blocked, o.advised = client.Instance{}, false
	return o.client.Resume(o.ctx, in.ID, "")
}

// unblock names the step once more, when its child has ended. If that is refused, the operator knows that the old result
// stands, and terminates the program.
func (o *order) unblock(e *evidence) {
	p, root := o.wanted, o.currentRoot()
	o.tally[blockedParent]++
	o.note("%s is suspended: %s", o.blocked.ID, o.blocked.SuspendReason)
	o.awaitChild(p.instance)
	e.writtenOff, e.redone = e.writtenOff[:o.notedEffects], e.redone[:o.notedPaths]
	o.outdated = slices.DeleteFunc(slices.Clone(o.outdated), func(r receipt) bool { return slices.Contains(p.result, r) })
	all, err := o.readPoints(root, "")
	i := slices.IndexFunc(all, func(q point) bool { return q.stepOfRun == p.stepOfRun })
	if err == nil && (i < 0 || !o.gather(e)) { // it has continued as new
		err = client.ErrRefused
	} else if err == nil {
		err = o.rerunFrom(root, all[i:i+1], p.instance, &history.Guard{From: fmt.Sprint(all[i].number), WithParents: true}, Repair{Do: RerunWithParents}, e)
	}
	if o.tolerate("rewind the child with its parents", err); err == nil {
		e.repairs, o.advised = append(e.repairs, RerunWithParents), true
		return
	}
	o.ledger.setLife(e.life())
	o.blocked = client.Instance{}
	o.meet(Terminate)
	o.tolerate("terminate", o.client.Terminate(o.ctx, root, nil))
}

// awaitChild gives a child the time to end. It may wait for its parent's place, or for a decision.
func (o *order) awaitChild(id reprise.InstanceID) {
	for range 20 {
		in, err := o.client.Status(o.ctx, id)
		if err != nil {
			o.tolerate("read "+string(id), err)
		}
		if err != nil || in.Status.Ended() || !pause(o.ctx, longLimit) {
			return
		}
	}
}
