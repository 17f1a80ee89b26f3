//go:build long

package outcomes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
)

// feedText is what each step of a feed writes, one item for each digit.
const feedText = "0123"

var (
	feed  = reprise.NewOrchestrator[string, none]("feed")
	write = reprise.NewActivity[string, receipt]("write")
)

// feed runs its steps in sequence, and goes on after a timeout.
func (c code) feed(o *reprise.Orchestration, name string) error {
	seen := report{}
	for _, s := range c.order(name).program.Steps {
		c.at(Reached, s.Path)
		var opts []reprise.ActivityOption
		if s.has(Busy) {
			opts = append(opts, retries(s))
		} else if s.isAlwaysLate() {
			opts = append(opts, reprise.Retry(1, 0))
		}
		if s.has(Timeout) {
			opts = append(opts, reprise.Timeout(shortLimit))
		}
		var err error
		if f := write.Start(o, s.Path, opts...); s.has(Deadline) {
			_, err = reprise.WithTimeout(o, shortLimit, f)
		} else {
			_, err = f.Await(o)
		}
		seen.of(s.Path).end(err)
		c.at(Passed, s.Path)
		if err = cmp.Or(seen.show(o), err); err != nil && !errors.Is(err, reprise.ErrTimeout) {
			return err
		}
	}
	return nil
}

// write calls the service of its step in the middle of the text.
func (c code) write(ctx context.Context, path string) (r receipt, err error) {
	stream, done, resumes := receipts, 0, c.order(path).steps[path].has(Resumes)
	if resumes {
		stream = stream.KeepAtHeartbeats()
		done, err = reprise.Progress[int](ctx)
	}
	for ; err == nil && done < len(feedText); done++ {
		if done == len(feedText)/2 {
			r, err = c.act(ctx, call{Path: path})
		}
		if err == nil {
			err = stream.Write(ctx, receipt(fmt.Sprint(path, "#", done)))
		}
		if err == nil && resumes {
			err = reprise.Heartbeat(ctx, done+1)
		}
	}
	return r, err
}

// playFeed has two readers, of which one takes only final items. After a rewind, they go on from their cursors.
func (o *order) playFeed(ctx context.Context, e *evidence) error {
	h, err := client.Run(ctx, o.client, feed, o.name, client.WithID(o.currentRoot()))
	if err != nil {
		return err
	}
	var after [len(e.read)][]client.ReadOption
	follow := func() {
		var readers sync.WaitGroup
		for i, opts := range [][]client.ReadOption{nil, {client.FinalOnly()}} {
			readers.Go(func() {
				for item, err := range client.Read(ctx, o.client, h.ID(), receipts, append(opts, after[i]...)...) {
					if err == nil {
						e.read[i], after[i] = item.Apply(e.read[i]), []client.ReadOption{client.After(item.Cursor)}
					} else if !errors.As(err, new(*client.EndedError)) {
						o.complain(callsSucceed, "read the stream: %v", err)
					}
				}
			})
		}
		readers.Wait()
		o.settle(e, judge.feed)
	}
	follow()
	if o.repairFirst(ctx, e); e.life() > 0 {
		follow()
	}
	return nil
}

func (j judge) feed() {
	j.sceneEnds(j.canceledWhileBusy)
	if !slices.EqualFunc(j.read[0], j.read[1], func(a, b client.Item[receipt]) bool { return a.Value == b.Value }) {
		j.complain(streamFitsResult, "one reader has %v, and the other %v", j.read[0], j.read[1])
	}
	texts, end := map[string]string{}, j.runs[j.root]
	for _, item := range j.read[1] {
		path, digit, _ := strings.Cut(string(item.Value), "#")
		texts[path] += digit
	}
	for _, s := range j.program.Steps {
		text, saw := texts[s.Path], end.seen[s.Path]
		fits := text == "" || s.has(Resumes) && strings.HasPrefix(feedText, text)
		if saw != nil && !saw.is(failed) {
			fits = text == feedText
		}
		if !fits && (saw != nil || end.Status != history.Terminated || j.life() == 0) { // a rewind takes the report back
			j.complain(streamFitsResult, "readers have %q of %s, and the code saw %+v", text, s.Path, saw)
		}
	}
}

// announce publishes the result of a step twice: with its receipt, and with an item that is equal for a step that is redone.
func announce(o *reprise.Orchestration, path string, r receipt) error {
	return cmp.Or(passed.Publish(o, path+" "+string(r)), passed.Publish(o, path))
}

// published checks that readers have both items once for each result that the code has got.
func (j judge) published(r run, s Step, saw *sight) {
	results, plain := map[string]int{}, 0
	for _, item := range r.passed {
		if got, ok := strings.CutPrefix(item, s.Path+" "); ok {
			results[got]++
		} else if item == s.Path {
			plain++
		}
	}
	forked := slices.Contains(j.repairs, Fork) || slices.Contains(j.repairs, ForkRedo) // it lacks the items of what it has copied
	// A restart begins with empty streams, but with the input of the last execution, which reports the earlier steps.
	inherited := slices.Contains(j.repairs, Restart) && r.job.Seen[s.Path] != nil && saw.To.Before(r.Created)
	missed := saw.Announced && results[string(saw.Receipt)] == 0 && !forked && !inherited
	if missed || plain != len(results) || slices.ContainsFunc(slices.Collect(maps.Values(results)), func(n int) bool { return n > 1 }) {
		j.complain(publishedOnce, "%s has published %q, and its code saw %q for %s", r.ID, r.passed, saw.Receipt, s.Path)
	}
}
