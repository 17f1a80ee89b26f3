//go:build long

package nodetest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/envelope"
	"github.com/reprise-run/reprise/internal/testing/dose"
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

// The largest encrypted value counts toward its history, and survives a new leader, a rewind and a restart.
func TestRepairOfARunWithTheLargestValues(t *testing.T) {
	dose.FullOnly(t, "moves a lot of data")
	document := strings.Repeat("x", history.MaxPayloadBytes-envelope.Overhead-len(`""`))
	files := reprise.NewOrchestrator[reprise.None, bool]("largest.files")
	scans := reprise.NewActivity[reprise.None, string]("largest.scans")
	stores := reprise.NewActivity[string, reprise.None]("largest.stores")
	bubble(t, func(t *testing.T, w *testCluster) {
		var scanned, stored atomic.Int32
		codec, _ := keyFiles(t)
		r := reprise.NewRegistry(reprise.WithCodec(codec))
		reprise.Bind(r, scans, func(context.Context, reprise.None) (string, error) {
			scanned.Add(1)
			return document, nil
		})
		reprise.Bind(r, stores, func(_ context.Context, got string) (reprise.None, error) {
			if got != document {
				t.Errorf("the activity got %d other bytes", len(got))
			}
			if stored.Add(1) == 1 {
				return reprise.None{}, reprise.NonRetryable(errors.New("the archive is closed"))
			}
			return reprise.None{}, nil
		})
		reprise.Bind(r, files, func(o *reprise.Orchestration, _ reprise.None) (bool, error) {
			got, err := scans.Call(o, reprise.None{})
			if err != nil {
				return false, err
			}
			_, err = stores.Call(o, got)
			return o.ShouldContinueAsNew(), err
		})
		w.bindsNothing = true
		for _, name := range []string{"n1", "n2", "n3"} {
			w.start(name, 3)
		}
		w.ready()
		w.eventually(w.nodes["n1"], "the leaders are spread", spreadAsPreferred)
		w.goWorker("w1", "n3", r)
		by, ctx := w.nodes["n3"], w.within(10*time.Minute)
		start := startOf(files.Name(), w.idLedBy("n1", "run"), nil)
		start.Input = nil
		ref := w.launch(by, start)
		ends := func(want history.Status, scans int32) {
			t.Helper()
			in, err := by.Wait(ctx, api.WaitRequest{Instance: ref, Ended: true, Payloads: true})
			if err != nil || in.Status != want || scanned.Load() != scans {
				t.Fatalf("it is %v after %d scans, want %v after %d: %v, %v", in.Status, scanned.Load(), want, scans, in.Failure, err)
			}
			if long, err := reprise.DecodePayload[bool](codec, "output", in.Output); err != nil || long != (want == history.Completed) {
				t.Errorf("the history counts as long: %v, %v", long, err)
			}
		}
		ends(history.Failed, 1)

		w.crash("n1")
		largest := 0
		for req, more := (api.HistoryRequest{Instance: ref}), true; more; more = req.FromEpisode != 0 {
			page, err := by.History(ctx, req)
			if err != nil {
				t.Fatal(err)
			}
			for _, e := range page.Events {
				if len(history.PayloadOf(e.Body)) == history.MaxPayloadBytes {
					largest++
				}
			}
			req.FromEpisode = page.NextEpisode
		}
		if largest != 2 {
			t.Errorf("the history has %d of the largest payloads, want a result and an input", largest)
		}

		if err := by.Rewind(ctx, api.RewindRequest{Instance: ref, Identity: requestNow("rewind")}); err != nil {
			t.Fatal(err)
		}
		ends(history.Completed, 1)
		again := cluster.AnewRequest{Undone: allowRepeats, Instance: ref, As: ref.ID, Execution: "1f", Identity: requestNow("restart")}
		if _, err := by.Restart(ctx, again); err != nil {
			t.Fatal(err)
		}
		ends(history.Completed, 2)
	})
}

// Nodes of release 0.6 get no payload above their limit.
func TestLargeValuesNeedTheFormatLevel(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		fetches := reprise.NewOrchestrator[reprise.None, reprise.Raw]("largest.fetches")
		w.bind = func(r *reprise.Registry, _ string) {
			reprise.Bind(r, fetches, func(o *reprise.Orchestration, _ reprise.None) (reprise.Raw, error) { return stamps.Call(o, nil) })
			reprise.Bind(r, stamps, func(context.Context, reprise.Raw) (reprise.Raw, error) {
				return make(reprise.Raw, history.OldPayloadBytes+1), nil
			})
		}
		first, _ := threeAtLevel(w, history.LargePayloadsLevel-1)
		ref := w.launch(w.nodes[first], startOf(fetches.Name(), "result", nil))
		in, err := w.nodes[first].Wait(w.within(time.Minute), api.WaitRequest{Instance: ref, Ended: true, Payloads: true})
		if err != nil || in.Failure == nil || !strings.Contains(in.Failure.Message, "finish its upgrade") {
			t.Errorf("a large result gives %v, %v", in.Failure, err)
		}
		start := startOf(givesBack.Name(), "large", nil)
		start.Input = make(history.Payload, history.OldPayloadBytes+1)
		if _, err := w.nodes[first].StartInstance(w.within(time.Minute), start); !errors.Is(err, api.ErrTooLarge) || !strings.Contains(err.Error(), "finish its upgrade") {
			t.Errorf("got %v", err)
		}
	})
}
