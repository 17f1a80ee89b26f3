//go:build long

package reprisetest_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
)

// A dynasty is a line of runs, in which each one waits for the next: root, mid and leaf. The root has also
// started the detached run "free". The last two wait for an event.
type dynasty struct {
	*site
	t *testing.T
	c *client.Client
}

var (
	monarch  = reprise.NewOrchestrator[[]history.InstanceID, string]("monarch")
	abdicate = reprise.NewEvent[string]("abdicate")
	heirs    = []history.InstanceID{"mid", "leaf"}
)

func foundDynasty(t *testing.T, start starter) dynasty {
	r := reprise.NewRegistry()
	reprise.Bind(r, monarch, func(o *reprise.Orchestration, below []history.InstanceID) (string, error) {
		if len(below) == 0 {
			return abdicate.Await(o)
		}
		if len(below) == len(heirs) {
			if _, err := monarch.StartDetached(o, []history.InstanceID{}, reprise.ChildID("free")); err != nil {
				return "", err
			}
		}
		return monarch.Call(o, below[1:], reprise.ChildID(below[0]))
	})
	s := start(t, r)
	d := dynasty{s, t, s.Client()}
	_, err := client.Run(t.Context(), d.c, monarch, heirs, client.WithID("root"))
	d.then(err, "Running Running Running")
	return d
}

// then lets everything settle after a request, and compares the statuses of root, mid and leaf.
func (d dynasty) then(err error, want string) {
	d.t.Helper()
	succeeds(d.t, err)
	time.Sleep(time.Minute) // of simulated time
	var got []string
	for _, id := range []history.InstanceID{"root", "mid", "leaf", "free"} {
		in, err := d.c.Status(d.t.Context(), id)
		succeeds(d.t, err)
		got = append(got, in.Status.String())
	}
	if want += " Running"; strings.Join(got, " ") != want {
		d.t.Fatalf("root, mid, leaf and free are %v, want %s", got, want)
	}
}

func (d dynasty) job(prefix history.InstanceID, change client.Change) error {
	_, _, err := d.c.StartJob(d.t.Context(), client.Filter{IDPrefix: prefix}, change)
	return err
}

func (d dynasty) previewSays(id history.InstanceID, change client.Change, want string) {
	d.t.Helper()
	p, err := d.c.Preview(d.t.Context(), id, change)
	if text := fmt.Sprint(p.Refusal, p.Consequences); err != nil || !strings.Contains(text, want) {
		d.t.Errorf("the preview says %s, %v; want %q", text, err, want)
	}
}

func TestTerminateCoversChildren(t *testing.T) {
	const all, alone = "Terminated Terminated Terminated", "Terminated Running Running"
	for name, run := range map[string]func(d dynasty){
		"one": func(d dynasty) {
			d.previewSays("root", client.Change{Action: history.Terminate}, "1 sub-orchestration is terminated")
			d.then(d.c.Terminate(d.t.Context(), "root", nil), all)
		},
		"one without children": func(d dynasty) {
			d.previewSays("root", client.Change{Action: history.Terminate, WithoutChildren: true}, "1 sub-orchestration runs on")
			d.then(d.c.Terminate(d.t.Context(), "root", nil, client.WithoutChildren()), alone)
		},
		"job": func(d dynasty) { d.then(d.job("root", client.Change{Action: history.Terminate}), all) },
		"job without children": func(d dynasty) {
			d.then(d.job("root", client.Change{Action: history.Terminate, WithoutChildren: true}), alone)
		},
		"a start replaces it": func(d dynasty) {
			_, err := client.Run(d.t.Context(), d.c, monarch, heirs[:0], client.WithID("root"), client.ReplaceExisting(history.Running))
			d.then(err, "Running Terminated Terminated")
		},
	} {
		t.Run(name, func(t *testing.T) {
			bothWays(t, func(t *testing.T, start starter) { run(foundDynasty(t, start)) })
		})
	}
}
