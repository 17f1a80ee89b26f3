//go:build long

package outcomes

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
)

// runStay is how long ended runs stay in a case with dues.
const runStay = 40 * time.Second

var (
	dues   = reprise.NewOrchestrator[string, none]("dues")
	remind = reprise.NewActivity[call, none]("remind")
)

// dues has an activity send each of its steps. It reads no event.
func (c code) dues(o *reprise.Orchestration, name string) error {
	for _, s := range c.order(name).program.Steps {
		c.at(Reached, s.Path)
		if _, err := remind.Call(o, call{Path: s.Path}); err != nil {
			return err
		}
		c.at(Passed, s.Path)
	}
	return nil
}

// remind sends a step to the account or to its own run, without a message ID.
func (c code) remind(ctx context.Context, in call) (_ none, err error) {
	o := c.order(in.Path)
	s, ref := o.steps[in.Path], accountOf(in.Path)
	switch c.at(Began, s.Path); s.Do {
	case Raise:
		err = client.Raise(ctx, o.client, o.currentRoot(), said, s.Path)
	case Signal:
		err = client.Signal(ctx, o.client, ref, operationOf[profile2](Signal), entry{Path: s.Path})
	default:
		_, err = client.CallEntity(ctx, o.client, ref, operationOf[profile2](Book), entry{Path: s.Path})
	}
	if c.at(Acted, s.Path); err == nil && s.has(BrokenOff) && reprise.Attempt(ctx).Number == 1 {
		err = errors.New("the connection broke")
	}
	return none{}, err
}

// playDues starts the run again when it has ended, and again when its retention is over.
func (o *order) playDues(ctx context.Context, _ *evidence) error {
	once := client.StartOnce(o.currentRoot())
	if _, err := client.Run(ctx, o.client, dues, o.name, once); err != nil {
		return err
	}
	end, err := o.client.Wait(ctx, o.currentRoot())
	if err != nil {
		return err
	}
	o.mu.Lock()
	met := slices.Clone(o.met)
	o.mu.Unlock()
	judge{&evidence{met: met, runs: map[reprise.InstanceID]run{end.ID: {Instance: end}}}, o.complain}.sceneEnds(nil)
	for _, wait := range []time.Duration{0, firstSweep + runStay} {
		pause(ctx, wait)
		if _, err := client.Run(ctx, o.client, dues, o.name+".other", once); !errors.Is(err, client.ErrOtherInput) {
			o.complain(idRunsOnce, "after %v, a start with another input has the error %v", wait, err)
			return nil
		}
		if _, err := client.Run(ctx, o.client, dues, o.name, once); err != nil && !errors.Is(err, client.ErrAlreadyRan) {
			return err
		}
		if in, err := o.client.Status(ctx, end.ID); err == nil && !in.Created.Equal(end.Created) {
			o.complain(idRunsOnce, "after %v, the run is started again", wait)
		}
	}
	return o.countDues(ctx, end.Status == history.Completed)
}

// countDues checks that no step has arrived twice, and that all have arrived if the run is whole.
func (o *order) countDues(ctx context.Context, whole bool) error {
	booked, err := o.watchAccount(ctx, func([]string) bool { return true })
	if err != nil {
		return err
	}
	arrived, raised, unread := map[string]int{}, 0, 0
	for _, path := range booked {
		arrived[path]++
	}
	for _, s := range o.program.Steps {
		if n := arrived[s.Path]; s.Do == Raise {
			raised++
		} else if n > 1 || whole && n == 0 {
			o.complain(callActsOnce, "the account has %s %d times", s.Path, n)
		}
	}
	for u, err := range o.client.Unhandled(ctx, history.UnhandledFilter{Kinds: []history.UnhandledKind{history.UnhandledUnread}, IDPrefix: o.currentRoot()}) {
		if err != nil {
			return err
		} else if u.Entity == o.currentRoot() {
			unread += int(max(u.More, 1))
		}
	}
	if unread > raised || whole && unread < raised {
		o.complain(messageCountsOnce, "%d events were raised, and %d wait for a person after the retention", raised, unread)
	}
	return nil
}
