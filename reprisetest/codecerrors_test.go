//go:build long

package reprisetest_test

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/encryption"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/reprisetest"
)

// serviceCodec asks a function before it encodes or decodes a payload.
type serviceCodec struct{ check func(call string) error }

func (c *serviceCodec) Encode(v any) ([]byte, error) {
	data, err := reprise.JSON.Encode(v)
	return data, errors.Join(err, c.check("encode "+string(data)))
}

func (c *serviceCodec) Decode(data []byte, v any) error {
	if err := c.check("decode " + string(data)); err != nil {
		return err
	}
	return reprise.JSON.Decode(data, v)
}

var errNoService = errors.New("the key service does not answer")

type cardRefused struct{ Why string }

func (*cardRefused) Error() string     { return "refused" }
func (*cardRefused) ErrorCode() string { return "test.card_refused" }

// Each value of a program fails when it is first encoded, and again when it is first decoded.
func TestCodecTroubleDecidesNothing(t *testing.T) {
	var (
		order   = reprise.NewOrchestrator[string, string]("order")
		child   = reprise.NewOrchestrator[string, string]("child")
		pay     = reprise.NewActivity[string, string]("pay", reprise.AtMostOnce(), reprise.HeartbeatTimeout(time.Second))
		local   = reprise.NewActivity[string, string]("local", reprise.Local())
		resume  = reprise.NewActivity[reprise.None, reprise.None]("resume", reprise.Retry(2, time.Millisecond))
		account = reprise.NewEntity[string]("account")
		book    = reprise.NewOperation[string, string](account, "book")
		booked  = reprise.NewEvent[string]("booked")
		change  = reprise.NewUpdate[string, string]("change")
		items   = reprise.NewStream[string]("items")
	)
	for name, trouble := range map[string]struct {
		calls int
		fail  func() error
	}{
		"once":      {1, func() error { return errNoService }},
		"panic":     {1, func() error { panic(errNoService) }},
		"transient": {6, func() error { return reprise.Transient(errNoService) }},
	} {
		t.Run(name, func(t *testing.T) {
			bothWays(t, func(t *testing.T, start starter) {
				var mu sync.Mutex
				calls := map[string]int{`encode "in"`: 99, `encode "u"`: 99} // a client does not wait with these
				r := reprise.NewRegistry(reprise.WithCodec(&serviceCodec{func(call string) error {
					mu.Lock()
					defer mu.Unlock()
					if calls[call]++; calls[call] <= trouble.calls {
						return trouble.fail()
					}
					return nil
				}}))
				var paid atomic.Int32
				reprise.Bind(r, pay, func(ctx context.Context, in string) (string, error) {
					paid.Add(1)
					return in + " paid", items.Write(ctx, "written")
				})
				reprise.Bind(r, local, func(_ context.Context, in string) (string, error) { return in + " local", nil })
				reprise.Bind(r, child, func(_ *reprise.Orchestration, in string) (string, error) { return in + " child", nil })
				reprise.Bind(r, resume, func(ctx context.Context, none reprise.None) (reprise.None, error) {
					saved, _ := reprise.Progress[string](ctx)
					_ = reprise.Heartbeat(ctx, "progress")
					return none, &cardRefused{saved}
				})
				reprise.Bind(r, book, func(e *reprise.EntityContext, state *string, in string) (string, error) {
					*state += in + " state"
					_ = booked.Send(e, "a", "event")
					return *state + " booked", nil
				})
				reprise.Bind(r, order, func(o *reprise.Orchestration, in string) (string, error) {
					change.Check(o, func(string) error { return nil })
					asked, _ := change.Receive(o).Await(o)
					asked.Reply("reply", nil)
					in, _ = pay.Call(o, in+" "+asked.In)
					in, _ = local.Call(o, in+",")
					in, _ = child.Call(o, in+",")
					in, _ = book.Call(o, account.Key("k"), in+",")
					event, _ := booked.Await(o)
					_, err := resume.Call(o, reprise.None{})
					var refused *cardRefused
					if !errors.As(err, &refused) {
						return "", err
					}
					return in + " " + event + " " + refused.Why, errors.Join(o.SetCustomStatus("status"), items.Publish(o, "published"))
				})
				ctx, c := t.Context(), start(t, r).Client()
				if _, err := client.Run(ctx, c, order, "in", client.WithID("a")); err != nil {
					t.Fatal(err)
				}
				if got, err := client.Update(ctx, c, "a", change, "u"); got != "reply" {
					t.Fatalf("the update gives %q, %v", got, err)
				}
				got, err := client.Attach(c, order, "a").Result(ctx)
				for item, err := range client.Read(ctx, c, "a", items) {
					got += fmt.Sprint(" ", item.Value, err)
				}
				if got != "in u paid, local, child, state booked event progress written<nil> published<nil>" || paid.Load() != 1 {
					t.Errorf("paid %d times, and got %q, %v", paid.Load(), got, err)
				}
			})
		})
	}
}

func TestCodecOutageThroughAFailover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		order, pay := reprise.NewOrchestrator[string, string]("order"), reprise.NewActivity[string, string]("pay")
		account := reprise.NewEntity[string]("account")
		book := reprise.NewOperation[string, string](account, "book")
		var down, replaysFail atomic.Bool
		down.Store(true)
		r := reprise.NewRegistry(reprise.WithCodec(&serviceCodec{func(call string) error {
			switch call {
			case `decode "input."`, `encode "output. paid"`, `decode "result. paid"`, `encode "entity. paid state"`:
				if down.Load() {
					return reprise.Transient(errNoService)
				}
			case `decode "replay. paid"`:
				if down.Load() && replaysFail.Swap(true) {
					return errNoService
				}
			}
			return nil
		}}))
		reprise.Bind(r, pay, func(_ context.Context, in string) (string, error) { return in + " paid", nil })
		reprise.Bind(r, book, func(_ *reprise.EntityContext, state *string, in string) (string, error) {
			*state += in + " state"
			return *state, nil
		})
		reprise.Bind(r, order, func(o *reprise.Orchestration, in string) (string, error) {
			receipt, err := pay.Call(o, in+".")
			if err := o.Sleep(time.Second); err != nil {
				return "", err
			}
			if err != nil {
				return "send an invoice", nil
			}
			return book.Call(o, account.Key(in), receipt)
		})
		ctx, n := t.Context(), reprisetest.Start(t, r, reprisetest.Nodes(3))
		ids := []history.InstanceID{"input", "output", "result", "entity", "replay"}
		for _, id := range ids {
			if _, err := client.Run(ctx, n.Client(), order, string(id), client.WithID(id)); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(5 * time.Second)
		n.Kill(n.Leader("replay"))
		time.Sleep(20 * time.Second)
		for _, id := range ids {
			if answer, err := n.Client().Why(ctx, id); !strings.Contains(fmt.Sprint(answer), errNoService.Error()) {
				t.Errorf("why %s: %+v, %v", id, answer, err)
			}
		}
		down.Store(false)
		for _, id := range ids {
			if got, err := client.Attach(n.Client(), order, id).Result(ctx); got != string(id)+". paid state" {
				t.Errorf("%s gives %q, %v", id, got, err)
			}
		}
	})
}

// An unmarked error that lasts is bad data. A rewind takes it back, and waits if it cannot compare inputs.
func TestRewindAfterACodecError(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		order, pay := reprise.NewOrchestrator[string, string]("order"), reprise.NewActivity[string, string]("pay", reprise.Retry(100, time.Millisecond))
		var repaired atomic.Bool
		var paid, comparisons atomic.Int32
		r := reprise.NewRegistry(reprise.WithCodec(&serviceCodec{func(call string) error {
			switch {
			case !repaired.Load() && (call == `decode "input."` || call == `encode "result."`):
				return errNoService
			case call == `decode "done false"` && comparisons.Add(1) <= 20:
				return reprise.Transient(errNoService)
			}
			return nil
		}}))
		reprise.Bind(r, pay, func(_ context.Context, in string) (string, error) { paid.Add(1); return in + " paid", nil })
		reprise.Bind(r, order, func(o *reprise.Orchestration, in string) (string, error) {
			out, err := pay.Call(o, in+".")
			if in == "input" {
				_, _ = pay.Call(o, fmt.Sprint("done ", err != nil))
			}
			return out, err
		})
		ctx, c := t.Context(), start(t, r).Client()
		for _, id := range []history.InstanceID{"input", "result"} {
			repaired.Store(false)
			if _, err := client.Execute(ctx, c, order, string(id), client.WithID(id)); !errors.As(err, new(*reprise.PayloadError)) {
				t.Fatalf("%s ends with %v", id, err)
			}
			repaired.Store(true)
			if err := c.RewindWith(ctx, id, decide(history.Ignore, pay.Name())); err != nil {
				t.Fatal(err)
			}
			if got, err := client.Attach(c, order, id).Result(ctx); got != string(id)+". paid" {
				t.Errorf("%s gives %q, %v", id, got, err)
			}
		}
		if paid.Load() != 4 {
			t.Errorf("%d payments for 4 inputs", paid.Load())
		}
	})
}

func TestProtobufOneofs(t *testing.T) {
	type message = *durabletask.PurgeInstancesRequest
	bothWays(t, func(t *testing.T, start starter) {
		order, pay := reprise.NewOrchestrator[message, []message]("order"), reprise.NewActivity[message, message]("pay")
		account := reprise.NewEntity[[]message]("account")
		book := reprise.NewOperation[message, []message](account, "book")
		r := reprise.NewRegistry()
		reprise.Bind(r, pay, func(_ context.Context, in message) (message, error) { return in, nil })
		reprise.Bind(r, book, func(_ *reprise.EntityContext, all *[]message, in message) ([]message, error) {
			*all = append(*all, in)
			return *all, nil
		})
		reprise.Bind(r, order, func(o *reprise.Orchestration, in message) ([]message, error) {
			out, err := pay.Call(o, in)
			if err != nil {
				return nil, err
			}
			return book.Call(o, account.Key("k"), out)
		})
		c := start(t, r).Client()
		for i, id := range []string{"a", "b"} {
			got, err := client.Execute(t.Context(), c, order, &durabletask.PurgeInstancesRequest{Request: &durabletask.PurgeInstancesRequest_InstanceId{InstanceId: id}})
			if len(got) != i+1 || got[0].GetInstanceId() != "a" || got[i].GetInstanceId() != id {
				t.Errorf("got %v, %v", got, err)
			}
		}
	})
}

// The output waits as long as the error is transient. If it is lost after all, a canceled saga undoes the step.
func TestOutputWaitsForTheCodec(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		order := reprise.NewOrchestrator[reprise.None, string]("order")
		pay := reprise.NewActivity[reprise.None, string]("pay", reprise.Retry(3, time.Millisecond), reprise.HeartbeatTimeout(2*time.Second))
		refund := reprise.NewActivity[reprise.None, reprise.None]("refund")
		var lasting atomic.Bool
		var paid, refunded atomic.Int32
		r := reprise.NewRegistry(reprise.WithCodec(&serviceCodec{func(string) error {
			if lasting.Load() {
				return errNoService
			}
			return reprise.Transient(errNoService)
		}}))
		reprise.Bind(r, pay, func(context.Context, reprise.None) (string, error) { paid.Add(1); return "receipt", nil })
		reprise.Bind(r, refund, reprise.NoOutput(func(context.Context, reprise.None) error { refunded.Add(1); return nil }))
		reprise.Bind(r, order, func(o *reprise.Orchestration, in reprise.None) (_ string, err error) {
			var saga reprise.Saga
			defer saga.Compensate(o, &err)
			return reprise.Step(o, &saga, pay, refund, in).Await(o)
		})
		ctx, c := t.Context(), mayPark(start)(t, r).Client()
		run, err := client.Run(ctx, c, order, reprise.None{})
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(10 * time.Second)
		if answer, err := c.Why(ctx, run.ID()); !strings.Contains(fmt.Sprint(answer.Sentences), errNoService.Error()) {
			t.Errorf("why: %+v, %v", answer, err)
		}
		lasting.Store(true)
		time.Sleep(time.Hour)
		if err := run.Cancel(ctx); err != nil {
			t.Fatal(err)
		}
		if _, err := run.Result(ctx); err == nil || paid.Load() != 1 || refunded.Load() != 1 {
			t.Errorf("%d payments, %d refunds, %v", paid.Load(), refunded.Load(), err)
		}
	})
}

// An unmarked error for a result parks the run, which goes on when the codec works.
func TestResultWaitsForTheCodec(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		order, pay := reprise.NewOrchestrator[int, int]("order"), reprise.NewActivity[int, int]("pay")
		var repaired atomic.Bool
		var paid atomic.Int32
		r := reprise.NewRegistry(reprise.WithCodec(&serviceCodec{func(call string) error {
			if call == "decode 10" && !repaired.Load() {
				return errNoService
			}
			return nil
		}}))
		reprise.Bind(r, pay, func(_ context.Context, n int) (int, error) {
			paid.Add(1)
			time.Sleep(time.Duration(n) * time.Second)
			return 10 * n, nil
		})
		reprise.Bind(r, order, func(o *reprise.Orchestration, _ int) (sum int, all error) {
			for _, f := range []reprise.Future[int]{pay.Start(o, 1), pay.Start(o, 2)} {
				n, err := f.Await(o)
				sum, all = sum+n, errors.Join(all, err)
			}
			return sum, all
		})
		ctx, c := t.Context(), start(t, r).Client()
		if _, err := client.Run(ctx, c, order, 0, client.WithID("a")); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		if answer, err := c.Why(ctx, "a"); !strings.Contains(fmt.Sprint(answer), errNoService.Error()) {
			t.Errorf("why: %+v, %v", answer, err)
		}
		repaired.Store(true)
		if got, err := client.Attach(c, order, "a").Result(ctx); got != 30 || paid.Load() != 2 {
			t.Errorf("%d payments give %d, %v", paid.Load(), got, err)
		}
	})
}

func TestLocalStepRunsOnceWhileItsTurnWaits(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		order, pay := reprise.NewOrchestrator[string, string]("order"), reprise.NewActivity[string, string]("pay", reprise.Local())
		var paid atomic.Int32
		back := time.Now().Add(10 * time.Second)
		r := reprise.NewRegistry(reprise.WithCodec(&serviceCodec{func(call string) error {
			if call == `decode "receipt"` && time.Now().Before(back) {
				return reprise.Transient(errNoService)
			}
			return nil
		}}))
		reprise.Bind(r, pay, func(context.Context, string) (string, error) { paid.Add(1); return "receipt", nil })
		reprise.Bind(r, order, func(o *reprise.Orchestration, in string) (_ string, err error) {
			var saga reprise.Saga
			defer saga.Compensate(o, &err)
			return reprise.Step(o, &saga, pay, reprise.NewActivity[string, string]("refund"), in).Await(o)
		})
		if got, err := client.Execute(t.Context(), start(t, r).Client(), order, ""); got != "receipt" || paid.Load() != 1 {
			t.Errorf("%d payments give %q, %v", paid.Load(), got, err)
		}
	})
}

// A rewind cannot compare inputs for a while, and the codec does not mark its errors.
func TestRewindGoesOnAfterAnUnmarkedOutage(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		order, pay := reprise.NewOrchestrator[int, int]("order"), reprise.NewActivity[int, int]("pay")
		var repaired, down atomic.Bool
		r := reprise.NewRegistry(reprise.WithCodec(&serviceCodec{func(call string) error {
			if down.Load() && call == "decode 2" {
				return errNoService
			}
			return nil
		}}))
		reprise.Bind(r, pay, func(_ context.Context, n int) (int, error) {
			if n == 1 && !repaired.Load() {
				return 0, new(cardRefused)
			}
			return 10 * n, nil
		})
		reprise.Bind(r, order, func(o *reprise.Orchestration, _ int) (int, error) {
			n, first := pay.Call(o, 1)
			n, second := pay.Call(o, n+2)
			return n, errors.Join(first, second)
		})
		c := start(t, r).Client()
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if _, err := client.Execute(ctx, c, order, 0, client.WithID("a")); err == nil {
			t.Fatal("it has not failed")
		}
		repaired.Store(true)
		down.Store(true)
		if err := c.RewindWith(ctx, "a", decide(history.Ignore, pay.Name())); err != nil {
			t.Fatal(err)
		}
		time.Sleep(10 * time.Second) // of simulated time, while the outage lasts
		down.Store(false)
		if got, err := client.Attach(c, order, "a").Result(ctx); got != 120 {
			t.Errorf("got %d, %v", got, err)
		}
	})
}

func TestHashOfALocalInputIsEncrypted(t *testing.T) {
	codec, err := encryption.FromText("encrypt AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8=")
	if err != nil {
		t.Fatal(err)
	}
	synctest.Test(t, func(t *testing.T) {
		order, pay := reprise.NewOrchestrator[int, string]("order"), reprise.NewActivity[string, string]("pay", reprise.Local())
		r, padding := reprise.NewRegistry(reprise.WithCodec(codec)), strings.Repeat(" ", 70<<10)
		var paid atomic.Int32
		var repaired atomic.Bool
		reprise.Bind(r, pay, func(_ context.Context, in string) (string, error) { paid.Add(1); return in[:1], nil })
		reprise.Bind(r, order, func(o *reprise.Orchestration, _ int) (string, error) {
			first, failed := "", errNoService
			if repaired.Load() {
				first, failed = pay.Call(o, "b"+padding)
			}
			second, err := pay.Call(o, "a"+padding)
			return first + second, errors.Join(failed, err)
		})
		ctx, c := t.Context(), startInNode(t, r).Client()
		if _, err := client.Execute(ctx, c, order, 0, client.WithID("a")); err == nil {
			t.Fatal("it has not failed")
		}
		guess := sha256.Sum256([]byte(`"a` + padding + `"`))
		for e, err := range c.History(ctx, "a", "") {
			if err != nil || len(e.Extra) > 1000 || bytes.Contains(e.Extra, guess[:8]) || bytes.Contains(e.Extra, fmt.Appendf(nil, "%x", guess[:8])) {
				t.Errorf("the history has %.200q, %v", e.Extra, err)
			}
		}
		repaired.Store(true)
		if err := c.RewindWith(ctx, "a", decide(history.Ignore, pay.Name())); err != nil {
			t.Fatal(err)
		}
		if got, err := client.Attach(c, order, "a").Result(ctx); got != "ba" || paid.Load() != 2 {
			t.Errorf("%d payments give %q, %v", paid.Load(), got, err)
		}
	})
}
