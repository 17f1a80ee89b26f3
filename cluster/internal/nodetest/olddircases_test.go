package nodetest_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
)

// What the archives name. None of it may change.
var (
	greet    = reprise.NewOrchestrator[string, string]("greet")
	refuse   = reprise.NewOrchestrator[string, string]("refuse")
	approve  = reprise.NewOrchestrator[string, string]("approve")
	nap      = reprise.NewOrchestrator[time.Duration, string]("nap")
	resume   = reprise.NewOrchestrator[string, int]("resume")
	insist   = reprise.NewOrchestrator[string, string]("insist")
	sign     = reprise.NewOrchestrator[string, string]("sign")
	late     = reprise.NewOrchestrator[string, string]("late")
	delegate = reprise.NewOrchestrator[history.InstanceID, string]("delegate")
	hold     = reprise.NewOrchestrator[string, int]("hold")
	take     = reprise.NewOrchestrator[string, int]("take")
	purse    = reprise.NewOrchestrator[reprise.None, int]("purse")
	rounds   = reprise.NewOrchestrator[round, []int]("rounds")

	hello     = reprise.NewActivity[string, string]("hello")
	copyFiles = reprise.NewActivity[string, int]("copy")
	flaky     = reprise.NewActivity[string, string]("flaky", reprise.Retry(2, 10*time.Minute))
	signature = reprise.NewActivity[string, string]("signature")

	goOn    = reprise.NewEvent[string]("go on")
	number  = reprise.NewEvent[int]("number")
	deposit = reprise.NewUpdate[int, int]("deposit")
	account = reprise.NewEntity[int]("account")
	add     = reprise.NewOperation[int, int](account, "add")
	notes   = reprise.NewEntity[string]("notes")
	write   = reprise.NewOperation[string, reprise.None](notes, "write")

	errClosed = reprise.NewError("test.closed", "the shop is closed")
)

// round is the input of an orchestration that continues as new after every two numbers.
type round struct {
	Left int
	Have []int
}

// registry binds the code. Only a node that opens a directory again binds "late", and only
// there do activities end.
func (n *testNode) registry() *reprise.Registry {
	r := reprise.NewRegistry()
	reprise.Bind(r, greet, func(o *reprise.Orchestration, name string) (string, error) {
		if err := errors.Join(o.SetTag("stage", "greeted"), o.SetCustomStatus("smiling")); err != nil {
			return "", err
		}
		return hello.Call(o, name)
	})
	reprise.Bind(r, refuse, func(_ *reprise.Orchestration, name string) (string, error) {
		return "", fmt.Errorf("serve %s: %w", name, errClosed)
	})
	reprise.Bind(r, approve, func(o *reprise.Orchestration, _ string) (string, error) {
		if err := errors.Join(o.SetTag("stage", "asked"), o.SetCustomStatus("patient")); err != nil {
			return "", err
		}
		return goOn.Await(o)
	})
	reprise.Bind(r, nap, func(o *reprise.Orchestration, d time.Duration) (string, error) {
		began := o.Now()
		if err := o.Sleep(d); err != nil {
			return "", err
		}
		slept := o.Now().Sub(began).Round(time.Minute)
		then, err := goOn.Await(o)
		return fmt.Sprintf("%v, then %s", slept, then), err
	})
	reprise.Bind(r, resume, func(o *reprise.Orchestration, in string) (int, error) { return copyFiles.Call(o, in) })
	reprise.Bind(r, insist, func(o *reprise.Orchestration, in string) (string, error) { return flaky.Call(o, in) })
	reprise.Bind(r, sign, func(o *reprise.Orchestration, in string) (string, error) { return signature.Call(o, in) })
	reprise.Bind(r, delegate, func(o *reprise.Orchestration, child history.InstanceID) (string, error) {
		return approve.Call(o, "for a parent", reprise.ChildID(child))
	})
	reprise.Bind(r, hold, func(o *reprise.Orchestration, key string) (balance int, err error) {
		err = reprise.Critical(o, reprise.Lock(account.Key(key)), func(s *reprise.Section) error {
			if _, err := goOn.Await(o); err != nil {
				return err
			}
			balance, err = reprise.Do(s, account.Key(key), add, 1)
			return err
		})
		return balance, err
	})
	reprise.Bind(r, take, func(o *reprise.Orchestration, key string) (int, error) { return add.Call(o, account.Key(key), 10) })
	reprise.Bind(r, purse, func(o *reprise.Orchestration, _ reprise.None) (int, error) {
		total := 0
		deposit.Handle(o, func(n int) (int, error) { total += n; return total, nil })
		return total, o.WaitUntil(func() bool { return total >= 100 })
	})
	reprise.Bind(r, rounds, func(o *reprise.Orchestration, in round) ([]int, error) {
		for range 2 {
			n, err := number.Await(o)
			if err != nil {
				return nil, err
			}
			in.Have = append(in.Have, n)
		}
		if in.Left == 0 {
			return in.Have, nil
		}
		return nil, rounds.ContinueAsNew(o, round{in.Left - 1, in.Have})
	})
	reprise.Bind(r, add, func(_ *reprise.EntityContext, balance *int, n int) (int, error) { *balance += n; return *balance, nil })
	reprise.Bind(r, write, func(_ *reprise.EntityContext, text *string, in string) (reprise.None, error) {
		*text = in
		return reprise.None{}, nil
	})
	n.bindActivities(r)
	if n.again {
		reprise.Bind(r, late, func(_ *reprise.Orchestration, in string) (string, error) { return in + ", at last", nil })
	}
	return r
}

func (n *testNode) bindActivities(r *reprise.Registry) {
	reprise.Bind(r, hello, func(_ context.Context, name string) (string, error) { return "hello " + name, nil })
	reprise.Bind(r, copyFiles, func(ctx context.Context, _ string) (int, error) {
		if n.again {
			return reprise.Progress[int](ctx)
		}
		if err := reprise.Heartbeat(ctx, 7); err != nil {
			return 0, err
		}
		<-ctx.Done()
		return 0, ctx.Err()
	})
	reprise.Bind(r, flaky, func(ctx context.Context, _ string) (string, error) {
		if !n.again {
			return "", errClosed
		}
		return fmt.Sprint("attempt ", reprise.Attempt(ctx).Number), nil
	})
	reprise.Bind(r, signature, func(ctx context.Context, _ string) (string, error) {
		n.tokens <- reprise.Attempt(ctx).Token()
		return "", reprise.ErrPending
	})
}

// cases are what a directory holds. write runs on the node that makes it, read on one that
// opens it later. They run in this order: the ones that let much time pass come last.
var cases = []struct {
	what        string
	write, read func(n *testNode)
}{
	{
		"a reply to an update is remembered",
		func(n *testNode) {
			begin(n, purse, reprise.None{}, "purse")
			n.deposit("first", 40, 40)
		},
		func(n *testNode) {
			n.deposit("first", 40, 40) // the same request as before
			n.deposit("second", 100, 140)
			ends(n, purse, "purse", 140)
		},
	},
	{
		"an orchestration has completed",
		func(n *testNode) { begin(n, greet, "Ada", "greet", client.WithTags(map[string]string{"shop": "12"})) },
		func(n *testNode) {
			n.shows("greet", history.Completed, `"smiling"`, map[string]string{"shop": "12", "stage": "greeted"})
			ends(n, greet, "greet", "hello Ada")
			var kinds []history.Kind
			for e, err := range n.client.History(n.Context(), "greet", "") {
				if err != nil {
					n.Fatal(err)
				}
				kinds = append(kinds, e.Body.Kind())
			}
			want := []history.Kind{
				history.KindOrchestratorStarted, history.KindExecutionStarted, history.KindTaskScheduled,
				history.KindOrchestratorStarted, history.KindTaskCompleted, history.KindExecutionCompleted,
			}
			if !n.oldRules {
				want = slices.Insert(want, 2, history.KindPatchApplied)
			}
			if !slices.Equal(kinds, want) {
				n.Errorf("the history has events of the kinds %v, want %v", kinds, want)
			}
		},
	},
	{
		"an orchestration has failed",
		func(n *testNode) { begin(n, refuse, "Ada", "refuse") },
		func(n *testNode) {
			_, err := client.Attach(n.client, refuse, "refuse").Result(n.Context())
			var ended *client.EndedError
			if !errors.Is(err, errClosed) || !errors.As(err, &ended) || ended.Instance.Failure.Message != "serve Ada: the shop is closed" {
				n.Errorf("%v", err)
			}
		},
	},
	{
		"an orchestration waits for an event",
		func(n *testNode) { begin(n, approve, "", "approve", client.WithTags(map[string]string{"shop": "12"})) },
		func(n *testNode) {
			n.shows("approve", history.Running, `"patient"`, map[string]string{"shop": "12", "stage": "asked"})
			raise(n, "approve", goOn, "yes")
			ends(n, approve, "approve", "yes")
		},
	},
	{
		"an output is so long that it is stored in pieces",
		func(n *testNode) {
			begin(n, approve, "", "long")
			raise(n, "long", goOn, strings.Repeat("long ", 60_000))
		},
		func(n *testNode) { ends(n, approve, "long", strings.Repeat("long ", 60_000)) },
	},
	{
		"an orchestration waits for a child in another partition",
		func(n *testNode) { begin(n, delegate, "the child", "parent") },
		func(n *testNode) {
			raise(n, "the child", goOn, "yes, my child")
			ends(n, delegate, "parent", "yes, my child")
		},
	},
	{
		"an orchestration has continued as new",
		func(n *testNode) {
			begin(n, rounds, round{Left: 2}, "rounds")
			for i := range 3 {
				raise(n, "rounds", number, i)
			}
		},
		func(n *testNode) {
			if in, err := n.client.Status(n.Context(), "rounds"); err != nil || string(in.Input) != `{"Left":1,"Have":[0,1]}` {
				n.Errorf("the second execution began with %s, %v", in.Input, err)
			}
			for i := range 3 {
				raise(n, "rounds", number, 3+i)
			}
			ends(n, rounds, "rounds", []int{0, 1, 2, 3, 4, 5})
		},
	},
	{
		"an entity is locked, and others wait for it",
		func(n *testNode) {
			n.signal("a", 1000)
			time.Sleep(settled)
			begin(n, hold, "a", "hold")
			time.Sleep(settled)
			begin(n, take, "a", "take")
			time.Sleep(settled)
			n.signal("a", 100)
		},
		func(n *testNode) {
			e, err := n.client.Entity(n.Context(), account.Key("a").ID())
			if err != nil || string(e.State) != "1000" || e.LockedBy != "hold" || e.Backlog != 2 {
				n.Errorf("%+v, %v", e, err)
			}
			raise(n, "hold", goOn, "")
			ends(n, hold, "hold", 1001)
			ends(n, take, "take", 1011)
			begin(n, take, "a", "take more")
			ends(n, take, "take more", 1121)
		},
	},
	{
		"no node binds an orchestration",
		func(n *testNode) {
			begin(n, late, "here", "late")
			time.Sleep(settled)
			if in, err := n.client.Status(n.Context(), "late"); err != nil || in.Parked == "" {
				n.Errorf("not parked: %+v, %v", in, err)
			}
		},
		func(n *testNode) { ends(n, late, "late", "here, at last") },
	},
	{
		"an activity runs, and has saved its progress",
		func(n *testNode) { begin(n, resume, "", "resume") },
		func(n *testNode) { ends(n, resume, "resume", 7) },
	},
	{
		"an activity is completed from outside",
		func(n *testNode) {
			begin(n, sign, "", "sign")
			if err := client.Signal(n.Context(), n.client, notes.Key("token"), write, <-n.tokens); err != nil {
				n.Fatal(err)
			}
		},
		func(n *testNode) {
			token, _, err := client.ReadEntity(n.Context(), n.client, notes.Key("token"))
			if err != nil {
				n.Fatal(err)
			}
			if err := client.CompleteActivity(n.Context(), n.client, token, "signed"); err != nil {
				n.Error(err)
			}
			ends(n, sign, "sign", "signed")
		},
	},
	{
		"an activity has failed and is tried again in 10 minutes",
		func(n *testNode) { begin(n, insist, "", "insist") },
		func(n *testNode) { ends(n, insist, "insist", "attempt 2") },
	},
	{
		"an orchestration waits for a timer, and has an event that it has not taken",
		func(n *testNode) {
			begin(n, nap, 20*time.Minute, "nap")
			raise(n, "nap", goOn, "coffee")
		},
		func(n *testNode) { ends(n, nap, "nap", "20m0s, then coffee") },
	},
	{
		"an orchestration is canceled in 25 minutes",
		func(n *testNode) { begin(n, approve, "", "deadline", client.WithTimeout(25*time.Minute)) },
		func(n *testNode) {
			if _, err := client.Attach(n.client, approve, "deadline").Result(n.Context()); !errors.Is(err, reprise.ErrTimeout) {
				n.Errorf("%v, want %v", err, reprise.ErrTimeout)
			}
		},
	},
	{
		"an orchestration starts in half an hour",
		func(n *testNode) {
			begin(n, greet, "Bob", "start later", client.WithStartAt(time.Now().Add(30*time.Minute)))
		},
		func(n *testNode) {
			n.shows("start later", history.Pending, "", nil)
			ends(n, greet, "start later", "hello Bob")
		},
	},
	{
		"an entity gets a signal later, when the cases above have ended",
		func(n *testNode) { n.signal("b", 1, client.WithSignalAt(time.Now().Add(20*time.Minute))) },
		func(n *testNode) {
			begin(n, take, "b", "take from b")
			ends(n, take, "take from b", 11)
		},
	},
}

// begin starts an orchestration.
func begin[In, Out any](n *testNode, d reprise.Orchestrator[In, Out], in In, id history.InstanceID, options ...client.StartOption) {
	n.Helper()
	if _, err := client.Run(n.Context(), n.client, d, in, append(options, client.WithID(id))...); err != nil {
		n.Fatal(err)
	}
}

// ends waits for the end of an instance and checks its output.
func ends[In, Out any](n *testNode, d reprise.Orchestrator[In, Out], id history.InstanceID, want Out) {
	n.Helper()
	if got, err := client.Attach(n.client, d, id).Result(n.Context()); err != nil || !reflect.DeepEqual(got, want) {
		n.Errorf("%s: %v, %v; want %v", id, got, err, want)
	}
}

func raise[T any](n *testNode, id history.InstanceID, e reprise.Event[T], data T) {
	n.Helper()
	if err := client.Raise(n.Context(), n.client, id, e, data); err != nil {
		n.Fatal(err)
	}
}

// shows checks what the status of an instance tells.
func (n *testNode) shows(id history.InstanceID, status history.Status, custom string, tags map[string]string) {
	n.Helper()
	in, err := n.client.Status(n.Context(), id)
	if err != nil || in.Status != status || string(in.CustomStatus) != custom || !maps.Equal(in.Tags, tags) {
		n.Errorf("%s: %+v, %v", id, in, err)
	}
}

// signal adds to an account, and does not wait for it.
func (n *testNode) signal(key string, by int, options ...client.SignalOption) {
	n.Helper()
	if err := client.Signal(n.Context(), n.client, account.Key(key), add, by, options...); err != nil {
		n.Fatal(err)
	}
}

// deposit asks "purse" for an update and checks the new total. A request is always the same
// one, however often it is sent and by which node.
func (n *testNode) deposit(request string, amount, total int) {
	n.Helper()
	reply, err := n.Update(n.Context(), api.UpdateRequest{
		Instance: api.InstanceRef{Hub: history.DefaultTaskHub, ID: "purse"}, Name: deposit.Name(), Input: history.Payload(fmt.Sprint(amount)),
		Identity: api.RequestIdentity{ID: request, Sent: time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)}, // when a bubble's time begins
	})
	if err != nil || string(reply.Result) != fmt.Sprint(total) {
		n.Errorf("deposit %s: %s, %+v, %v; want %d", request, reply.Result, reply.Failure, err, total)
	}
}
