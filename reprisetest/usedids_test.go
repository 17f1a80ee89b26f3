//go:build long

package reprisetest_test

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/encryption"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/envelope"
	"github.com/reprise-run/reprise/reprisetest"
)

// pastRetention is longer than a completed run stays.
const pastRetention = 8 * 24 * time.Hour

type dueBill struct {
	Cents int
	Sent  time.Time
}

var (
	settleBill  = reprise.NewOrchestrator[dueBill, int]("settle")
	settleBatch = reprise.NewOrchestrator[[]int, string]("settle-batch")
	errBounced  = reprise.NewError("bounced", "the payment has bounced")
)

// payments records each charge. A bill below 0 fails after its charge.
type payments struct {
	*reprise.Registry
	mu      sync.Mutex
	charged []int
}

func newPayments(opts ...reprise.RegistryOption) *payments {
	p := &payments{Registry: reprise.NewRegistry(opts...)}
	charge := reprise.NewActivity[int, int]("settle.charge")
	reprise.Bind(p.Registry, charge, func(_ context.Context, cents int) (int, error) {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.charged = append(p.charged, cents)
		return cents, nil
	})
	reprise.Bind(p.Registry, settleBill, func(o *reprise.Orchestration, b dueBill) (int, error) {
		if _, err := charge.Call(o, b.Cents); err != nil || b.Cents >= 0 {
			return b.Cents, err
		}
		return 0, errBounced
	})
	return p
}

func (p *payments) want(t *testing.T, cents ...int) {
	t.Helper()
	p.mu.Lock()
	defer p.mu.Unlock()
	if !slices.Equal(p.charged, cents) {
		t.Errorf("charged %v, want %v", p.charged, cents)
	}
}

func settleNow(t *testing.T, c *client.Client, cents int, opts ...client.StartOption) error {
	_, err := client.Execute(t.Context(), c, settleBill, dueBill{cents, time.Now()}, opts...)
	return err
}

func storedBytes(t *testing.T, c *client.Client) int64 {
	t.Helper()
	hub, err := c.TaskHub(t.Context())
	wantKinds(t, err, nil)
	return hub.Bytes
}

func TestChosenIDOutlivesRetention(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPayments()
		nodes := reprisetest.Start(t, p.Registry, reprisetest.Nodes(3))
		ctx, c, once := t.Context(), nodes.Client(), client.StartOnce("o1")
		wantKinds(t, c.SetTaskHub(ctx, c.TaskHubName(), &history.HubSettings{Retain: history.Retention{Completed: time.Minute}}), nil)
		retire := func() { time.Sleep(3 * time.Minute) } // simulated; retention deletes what has completed

		wantKinds(t, settleNow(t, c, 1), nil)
		retire()
		if n := storedBytes(t, c); n != 0 {
			t.Errorf("a generated ID has left %d bytes", n)
		}
		wantKinds(t, settleNow(t, c, 42, once), nil)
		retire()
		if n := storedBytes(t, c); n == 0 || n > 100 {
			t.Errorf("a chosen ID has left %d bytes", n)
		}
		nodes.Kill(nodes.Leader("o1"))
		wantKinds(t, settleNow(t, c, 42, once), client.ErrAlreadyRan, client.ErrExists)
		for id, ran := range map[history.InstanceID]bool{"o1": true, "o2": false} {
			_, noStatus := c.Status(ctx, id)
			_, noAnswer := c.Why(ctx, id)
			for _, err := range []error{noStatus, noAnswer} {
				if !errors.Is(err, client.ErrNotFound) || strings.Contains(err.Error(), `its run has happened: "settle" was Completed`) != ran {
					t.Errorf("about %s: %v", id, err)
				}
			}
			plan, err := c.Preview(ctx, id, client.Change{Action: history.Purge})
			if errors.Is(err, client.ErrNotFound) == ran || strings.Contains(fmt.Sprint(plan.Consequences), "frees its ID") != ran {
				t.Errorf("the preview of a purge of %s: %+v, %v", id, plan, err)
			}
		}
		wantKinds(t, settleNow(t, c, 42, client.WithID("o1")), client.ErrAlreadyRan)
		wantKinds(t, settleNow(t, c, 42, once, client.ReplaceExisting(history.Failed)), client.ErrAlreadyRan)
		wantKinds(t, settleNow(t, c, 9900, once), client.ErrOtherInput)
		_, err := client.Run(ctx, c, settleBatch, nil, once)
		wantKinds(t, err, client.ErrOtherOrchestrator)
		_, err = client.RunAndRaise(ctx, c, settleBill, dueBill{Cents: 42}, reprise.NewEvent[int]("paid"), 1, once)
		wantKinds(t, err, client.ErrAlreadyRan, client.ErrEnded)
		p.want(t, 1, 42)

		wantKinds(t, settleNow(t, c, 43, once, client.ReplaceExisting(history.Completed)), nil)
		retire()
		wantKinds(t, settleNow(t, c, 43, once), client.ErrAlreadyRan)
		for _, cents := range []int{44, 45} { // a purge frees the ID of a mark, and that of a run
			if n, err := c.Purge(ctx, "o1"); n != 1 || err != nil || storedBytes(t, c) != 0 {
				t.Errorf("purged %d, and %d bytes are left: %v", n, storedBytes(t, c), err)
			}
			wantKinds(t, settleNow(t, c, cents, once), nil)
		}
		p.want(t, 1, 42, 43, 44, 45)
	})
}

func TestDeletedTaskHubFreesItsIDs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPayments()
		kept := reprisetest.Start(t, p.Registry).Client()
		deleted, once := kept.InTaskHub("deleted"), client.StartOnce("o1")
		wantKinds(t, errors.Join(settleNow(t, kept, 1, once), settleNow(t, deleted, 2, once)), nil)
		time.Sleep(pastRetention) // simulated
		wantKinds(t, kept.DeleteTaskHub(t.Context(), "deleted"), nil)
		time.Sleep(time.Minute) // simulated; the deletion ends
		wantKinds(t, settleNow(t, kept, 1, once), client.ErrAlreadyRan)
		wantKinds(t, settleNow(t, deleted, 3, once), nil)
		p.want(t, 1, 2, 3)
	})
}

// noisyCodec gives each value other bytes each time.
type noisyCodec struct{}

func (noisyCodec) Encode(v any) ([]byte, error) {
	text, err := json.Marshal(v)
	return append([]byte(rand.Text()+"|"), text...), err
}

func (noisyCodec) Decode(p []byte, into any) error {
	_, text, _ := strings.Cut(string(p), "|")
	return json.Unmarshal([]byte(text), into)
}

func underEachCodec(t *testing.T, test func(*testing.T, reprise.Codec)) {
	encrypting, err := encryption.FromText("encrypt " + envelope.NewKey())
	wantKinds(t, err, nil)
	for name, codec := range map[string]reprise.Codec{"JSON": reprise.JSON, "encrypted": encrypting, "custom": noisyCodec{}} {
		t.Run(name, func(t *testing.T) { synctest.Test(t, func(t *testing.T) { test(t, codec) }) })
	}
}

func TestStartOnceComparesItsInput(t *testing.T) {
	underEachCodec(t, func(t *testing.T, codec reprise.Codec) {
		p := newPayments(reprise.WithCodec(codec))
		c, once := reprisetest.Start(t, p.Registry).Client(), client.StartOnce("o1")
		wantKinds(t, settleNow(t, c, 42, client.WithID("o1")), nil)
		time.Sleep(time.Hour) // simulated; the repetition has another time
		wantKinds(t, settleNow(t, c, 42, once), nil)
		wantKinds(t, settleNow(t, c, 9900, once), client.ErrOtherInput, client.ErrExists)
		p.want(t, 42)
	})
}

// bindBatch settles each bill in a child with its amount as the ID, and names those that were refused. 0 continues as new,
// 1 waits for a retention of a minute, and 2 fails while broken says so.
func (p *payments) bindBatch(broken func() bool, opts ...reprise.ChildOption) {
	check := reprise.NewActivity[int, int]("settle.check")
	reprise.Bind(p.Registry, check, func(context.Context, int) (int, error) {
		if broken() {
			return 0, errBounced
		}
		return 0, nil
	})
	reprise.Bind(p.Registry, settleBatch, func(o *reprise.Orchestration, bills []int) (refused string, err error) {
		for i, cents := range bills {
			switch cents {
			case 0:
				return "", settleBatch.ContinueAsNew(o, bills[i+1:])
			case 1:
				err = o.Sleep(3 * time.Minute)
			case 2:
				_, err = check.Call(o, 0)
			default:
				id := reprise.ChildID(reprise.InstanceID(fmt.Sprint("bill", cents)))
				if _, err := settleBill.Call(o, dueBill{Cents: cents}, append(opts, id)...); errors.Is(err, reprise.ErrInstanceExists) {
					refused += fmt.Sprint(cents, " ")
				}
			}
			if err != nil {
				return "", err
			}
		}
		return refused, nil
	})
}

func TestChildIDRunsOnce(t *testing.T) {
	retry := []reprise.ChildOption{reprise.Retry(2, time.Second)}
	for name, c := range map[string]struct {
		bills, charged []int
		refused        string
		opts           []reprise.ChildOption
	}{
		"twice":                 {[]int{7, 8, 7}, []int{7, 8}, "7 ", nil},
		"after a failure":       {[]int{-7, -7}, []int{-7}, "-7 ", nil},
		"with retries":          {[]int{-7, 8, -7, 8}, []int{-7, -7, 8}, "-7 8 ", retry},
		"after continue-as-new": {[]int{0, 7, -8, 0, 7, -8}, []int{7, -8, -8}, "7 -8 ", retry},
		"after retention":       {[]int{7, 1, 7, 0, 7}, []int{7}, "7 ", nil},
		"after a rewind":        {[]int{7, 2, 7}, []int{7}, "7 ", nil},
	} {
		t.Run(name, func(t *testing.T) {
			bothWays(t, func(t *testing.T, start starter) {
				p, rewound := newPayments(), make(chan struct{})
				p.bindBatch(func() bool {
					select {
					case <-rewound:
						return false
					default:
						return true
					}
				}, c.opts...)
				api := start(t, p.Registry, reprisetest.Retention(time.Minute)).Client()
				refused, err := client.Execute(t.Context(), api, settleBatch, c.bills, client.WithID("batch"))
				if slices.Contains(c.bills, 2) {
					close(rewound)
					wantKinds(t, api.Rewind(t.Context(), "batch", ""), nil)
					refused, err = client.Attach(api, settleBatch, "batch").Result(t.Context())
				}
				if refused != c.refused || err != nil {
					t.Errorf("refused %q, want %q: %v", refused, c.refused, err)
				}
				p.want(t, c.charged...)
			})
		})
	}
}

func TestOnlyARepeatedParentRepeatsItsChildren(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPayments()
		p.bindBatch(nil)
		ctx, c := t.Context(), reprisetest.Start(t, p.Registry).Client()
		batch := func(want string, opts ...client.StartOption) {
			t.Helper()
			if refused, err := client.Execute(ctx, c, settleBatch, []int{7}, opts...); refused != want || err != nil {
				t.Errorf("refused %q, want %q: %v", refused, want, err)
			}
		}
		batch("", client.WithID("batch"))
		wantKinds(t, settleNow(t, c, 9900, client.StartOnce("bill7")), client.ErrOtherInput)
		_, err := c.Restart(ctx, "batch")
		wantKinds(t, err, client.ErrRefused)
		time.Sleep(time.Second) // simulated; a job takes only runs from before its start
		id, _, err := c.StartJob(ctx, client.Filter{Name: "settle-batch"}, client.Change{Action: history.Restart})
		wantKinds(t, err, nil)
		time.Sleep(time.Minute) // simulated; a restart would run
		if job, err := c.Job(ctx, id); err != nil || job.Status != history.Failed || job.Failed != 1 {
			t.Errorf("a job without leave to repeat: %+v, %v", job, err)
		}
		p.want(t, 7)

		_, matched, err := c.StartJob(ctx, client.Filter{Status: []history.Status{history.Completed}}, client.Change{Action: history.Restart}, client.RepeatAllSteps())
		if matched != 1 || err != nil {
			t.Errorf("a job restarts %d runs, want only the parent: %v", matched, err)
		}
		time.Sleep(pastRetention) // simulated
		p.want(t, 7, 7)
		batch("7 ", client.WithID("another"))
		batch("", client.WithID("batch"), client.ReplaceExisting(history.Completed))
		p.want(t, 7, 7, 7)
	})
}

func TestRefusedDetachedStartIsListed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPayments()
		reprise.Bind(p.Registry, settleBatch, func(o *reprise.Orchestration, bills []int) (string, error) {
			_, err := settleBill.StartDetached(o, dueBill{Cents: bills[0]}, reprise.ChildID("o1"))
			return "", err
		})
		ctx, c := t.Context(), reprisetest.Start(t, p.Registry).Client()
		wantKinds(t, settleNow(t, c, 42, client.WithID("o1")), nil)
		for i, wait := range []time.Duration{0, pastRetention} {
			time.Sleep(wait) // simulated
			_, err := client.Execute(ctx, c, settleBatch, []int{70 + i}, client.WithID(history.InstanceID(fmt.Sprint("return", i))))
			wantKinds(t, err, nil)
			time.Sleep(time.Second) // simulated; the start arrives
			found := false
			for f, err := range c.DroppedEvents(ctx, "o1") {
				wantKinds(t, err, nil)
				found = found || f.Operation == "start settle" && strings.Contains(string(f.Input), fmt.Sprint(`"Cents":`, 70+i)) &&
					strings.Contains(f.Failure.Message, fmt.Sprint("return", i))
			}
			if !found {
				t.Errorf("the start after %v is not listed", wait)
			}
		}
		p.want(t, 42)
	})
}

func TestPreviewOfAPurgeCountsTheChildrenOfADeletedRun(t *testing.T) {
	for name, opts := range map[string][]client.StartOption{"a chosen ID": {client.WithID("batch")}, "a generated ID": nil} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := newPayments()
				p.bindBatch(nil)
				ctx, c := t.Context(), reprisetest.Start(t, p.Registry).Client()
				wantKinds(t, c.SetTaskHub(ctx, c.TaskHubName(), &history.HubSettings{Retain: history.Retention{Completed: time.Minute}}), nil)
				h, err := client.Run(ctx, c, settleBatch, []int{-5}, opts...)
				wantKinds(t, err, nil)
				time.Sleep(3 * time.Minute) // simulated; retention deletes the parent, and leaves the failed child
				plan, err := c.Preview(ctx, h.ID(), client.Change{Action: history.Purge, Recursive: true})
				if err != nil || !slices.Contains(plan.Consequences, "1 sub-orchestration is deleted, too.") {
					t.Errorf("the preview is %+v, %v", plan, err)
				}
			})
		})
	}
}
