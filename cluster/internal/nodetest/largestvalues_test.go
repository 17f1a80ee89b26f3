//go:build long

package nodetest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
)

var (
	passesOn   = reprise.NewOrchestrator[reprise.Raw, reprise.Raw]("largest.passes-on")
	givesBack  = reprise.NewOrchestrator[reprise.Raw, reprise.Raw]("largest.gives-back")
	stamps     = reprise.NewActivity[reprise.Raw, reprise.Raw]("largest.stamps")
	attachment = reprise.NewEvent[reprise.Raw]("largest.attachment")
	reflects   = reprise.NewUpdate[reprise.Raw, reprise.Raw]("largest.reflects")
	copiers    = reprise.NewEntity[int]("copier")
	copiesOut  = reprise.NewOperation[reprise.Raw, reprise.Raw](copiers, "copy")
)

// bindLargest binds code that passes its input through an activity and a child, and an event through an entity.
func bindLargest(r *reprise.Registry, child *history.InstanceID) {
	reprise.Bind(r, stamps, func(_ context.Context, in reprise.Raw) (reprise.Raw, error) {
		return append(reprise.Raw("!"), in[1:]...), nil
	})
	reprise.Bind(r, givesBack, func(_ *reprise.Orchestration, in reprise.Raw) (reprise.Raw, error) { return in, nil })
	reprise.Bind(r, copiesOut, func(_ *reprise.EntityContext, _ *int, in reprise.Raw) (reprise.Raw, error) { return in, nil })
	reprise.Bind(r, passesOn, func(o *reprise.Orchestration, in reprise.Raw) (reprise.Raw, error) {
		reflects.Handle(o, func(in reprise.Raw) (reprise.Raw, error) { return in, nil })
		attached, err := attachment.Await(o)
		if err != nil {
			return nil, err
		}
		if copied, err := copiesOut.Call(o, copiers.Key("a"), attached); err != nil || !bytes.Equal(copied, in) {
			return nil, fmt.Errorf("the entity returned %d bytes: %w", len(copied), err)
		}
		if in, err = stamps.Call(o, in); err != nil {
			return nil, err
		}
		return givesBack.Call(o, in, reprise.ChildID(*child))
	})
}

func TestLargestValues(t *testing.T) {
	value := history.Payload(bytes.Repeat([]byte("a line of a document\n"), history.MaxPayloadBytes/20)[:history.MaxPayloadBytes])
	for name, onWorker := range map[string]bool{"embedded": false, "on a Go worker": true} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T, w *testCluster) {
				var child history.InstanceID
				w.bindsNothing, w.bind = onWorker, func(r *reprise.Registry, _ string) { bindLargest(r, &child) }
				for _, name := range []string{"n1", "n2", "n3"} {
					w.start(name, 3)
				}
				w.ready()
				w.eventually(w.nodes["n1"], "the leaders are spread", spreadAsPreferred)
				if onWorker {
					r := reprise.NewRegistry()
					bindLargest(r, &child)
					w.goWorker("w1", "n3", r)
				}
				child = history.InstanceID(w.idLedBy("n2", "child"))
				start, by, ctx := startOf(passesOn.Name(), w.idLedBy("n1", "parent"), nil), w.nodes["n3"], w.within(time.Minute)
				start.Input = value
				if _, err := by.StartInstance(ctx, start); err != nil {
					t.Fatal(err)
				}
				if reply, err := w.update(by, string(start.Instance.ID), reflects.Name(), string(value), "u"); err != nil || reply != string(value) {
					t.Fatalf("the update returned %d bytes: %v", len(reply), err)
				}
				call := api.CallRequest{Entity: entityRef(copiers.Key("b").ID()), Operation: "copy", Input: value}
				if r, err := by.CallEntity(ctx, call); err != nil || !bytes.Equal(r.Result, value) {
					t.Fatalf("the entity returned %d bytes: %v, %v", len(r.Result), r.Failure, err)
				}
				if err := by.Raise(ctx, api.RaiseRequest{Instance: start.Instance, Name: attachment.Name(), Data: value}); err != nil {
					t.Fatal(err)
				}
				in, err := by.Wait(ctx, api.WaitRequest{Instance: start.Instance, Ended: true, Payloads: true})
				if err != nil || in.Status != history.Completed {
					t.Fatalf("%v, %v, %v", in.Status, in.Failure, err)
				}
				if !bytes.Equal(in.Input, value) || len(in.Output) != len(value) || in.Output[0] != '!' || !bytes.Equal(in.Output[1:], value[1:]) {
					t.Errorf("the input has %d bytes and the output %d, or their bytes differ", len(in.Input), len(in.Output))
				}
			})
		})
	}
}

// Nodes of release 0.6 get no payload above their limit.
func TestLargeValuesNeedTheFormatLevel(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		first, _ := threeAtLevel(w, history.LargePayloadsLevel-1)
		start := startOf(givesBack.Name(), "large", nil)
		start.Input = make(history.Payload, history.OldPayloadBytes+1)
		if _, err := w.nodes[first].StartInstance(w.within(time.Minute), start); !errors.Is(err, api.ErrTooLarge) || !strings.Contains(err.Error(), "finish its upgrade") {
			t.Errorf("got %v", err)
		}
	})
}
