//go:build long

package sim

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	reprise "github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition"
)

// bankAccounts is the number of accounts. There are only a few, so that critical sections have to
// wait for each other.
const bankAccounts = 5

// payment moves money between two accounts in one critical section. A spoiled payment also runs an
// operation that changes the state and then fails.
type payment struct {
	From, To int
	Amount   int64
	Spoiled  bool
}

// visit locks some accounts for a while and changes nothing. It can be terminated at any moment.
type visit struct {
	Accounts []int
	Nap      time.Duration
	// Audit: it locks all accounts and returns the sum of their balances.
	Audit bool
}

var (
	account = reprise.NewEntity[int64]("sim.account")
	move    = reprise.NewOperation[int64, int64](account, "move")
	spoil   = reprise.NewOperation[int64, int64](account, "spoil")
	look    = reprise.NewOperation[reprise.None, int64](account, "look")
	counter = reprise.NewEntity[int64]("sim.counter")
	count   = reprise.NewOperation[int64, int64](counter, "count")

	pay   = reprise.NewOrchestrator[payment, int64]("sim.pay")
	stand = reprise.NewOrchestrator[visit, int64]("sim.stand")

	errSpoiled = reprise.NewError("sim.spoiled", "this operation fails")
)

func accountOf(n int) reprise.EntityRef[int64] { return account.Key(fmt.Sprint(n)) }

func lockOf(accounts []int) reprise.LockSet {
	var refs []reprise.EntityReference
	for _, n := range accounts {
		refs = append(refs, accountOf(n))
	}
	return reprise.Lock(refs...)
}

func runPayment(o *reprise.Orchestration, p payment) (int64, error) {
	from, to := accountOf(p.From), accountOf(p.To)
	return p.Amount, reprise.Critical(o, reprise.Lock(from, to), func(s *reprise.Section) error {
		before, err := reprise.Do(s, from, look, reprise.None{})
		if err != nil {
			return err
		}
		if p.Spoiled {
			if _, err := reprise.Do(s, to, spoil, p.Amount); !errors.Is(err, errSpoiled) {
				return fmt.Errorf("an operation that fails returned %w", err)
			}
		}
		after, err := reprise.Do(s, from, move, -p.Amount)
		if err != nil {
			return err
		}
		if after != before-p.Amount {
			return fmt.Errorf("account %d had %d, and has %d after a withdrawal of %d in the same section", p.From, before, after, p.Amount)
		}
		_, err = reprise.Do(s, to, move, p.Amount)
		return err
	})
}

func runVisit(o *reprise.Orchestration, v visit) (sum int64, err error) {
	return sum, reprise.Critical(o, lockOf(v.Accounts), func(s *reprise.Section) error {
		balances := func() (all []int64, err error) {
			for _, n := range v.Accounts {
				balance, err := reprise.Do(s, accountOf(n), look, reprise.None{})
				if err != nil {
					return nil, err
				}
				all = append(all, balance)
			}
			return all, nil
		}
		first, err := balances()
		if err != nil {
			return err
		}
		o.Sleep(v.Nap) //reprisevet:ignore it goes on also after a cancellation
		second, err := balances()
		if err != nil {
			return err
		}
		if !slices.Equal(first, second) {
			return fmt.Errorf("accounts %v changed from %v to %v during a section that locks them", v.Accounts, first, second)
		}
		for _, balance := range second {
			sum += balance
		}
		return nil
	})
}

// bindBank binds the operations and orchestrators of the bank.
func bindBank(r *reprise.Registry) {
	reprise.Bind(r, move, func(_ *reprise.EntityContext, balance *int64, by int64) (int64, error) {
		*balance += by
		return *balance, nil
	})
	reprise.Bind(r, spoil, func(_ *reprise.EntityContext, balance *int64, by int64) (int64, error) {
		*balance += by
		return 0, errSpoiled
	})
	reprise.Bind(r, look, func(_ *reprise.EntityContext, balance *int64, _ reprise.None) (int64, error) { return *balance, nil })
	reprise.Bind(r, count, func(_ *reprise.EntityContext, n *int64, by int64) (int64, error) {
		*n += by
		if by > 1 {
			return 0, errSpoiled
		}
		return *n, nil
	})
	reprise.Bind(r, pay, runPayment)
	reprise.Bind(r, stand, runVisit)
}

// banking is an orchestration of the bank whose start was acknowledged, and which is not
// terminated.
type banking struct {
	ref  api.InstanceRef
	want int64
}

// counting holds what is known about the counter of a client.
type counting struct {
	// least is how many additions were acknowledged, most how many may have been made.
	least, most int64
}

// bank sends a random request to the bank.
func (c *client) bank(ctx context.Context) {
	switch c.rng.IntN(4) {
	case 0:
		c.count()
	case 1, 2:
		p := payment{From: c.rng.IntN(bankAccounts), Amount: c.rng.Int64N(1000), Spoiled: c.rng.IntN(4) == 0}
		p.To = (p.From + 1 + c.rng.IntN(bankAccounts-1)) % bankAccounts
		if ref, ok := c.startBanking("pay-", pay.Name(), p); ok {
			c.mu.Lock()
			c.banked = append(c.banked, banking{ref, p.Amount})
			c.mu.Unlock()
		}
	default:
		c.visit(ctx)
	}
}

// visit starts an audit, or a visit to some accounts that it terminates, usually before it ends.
func (c *client) visit(ctx context.Context) {
	v := visit{Accounts: c.rng.Perm(bankAccounts), Nap: time.Duration(c.rng.IntN(2000)) * time.Millisecond, Audit: c.rng.IntN(2) == 0}
	if !v.Audit {
		v.Accounts = v.Accounts[:1+c.rng.IntN(3)]
	}
	ref, ok := c.startBanking("stand-", stand.Name(), v)
	switch {
	case v.Audit && ok:
		c.mu.Lock()
		c.banked = append(c.banked, banking{ref, 0})
		c.mu.Unlock()
	case !v.Audit:
		pause(ctx, time.Duration(c.rng.IntN(1500))*time.Millisecond)
		end := api.TerminateRequest{Instance: ref, Recurse: c.rng.IntN(2) == 0, Identity: c.identity()}
		_, _ = c.ask(&end.Identity, func(ctx context.Context, node caller) error { return node.Terminate(ctx, end) })
	}
}

// startBanking starts an orchestration. ok is false if it may not have been started.
func (c *client) startBanking(prefix, name string, input any) (ref api.InstanceRef, ok bool) {
	return c.startIn("sim", prefix, name, input)
}

// startIn starts an orchestration in a task hub, and reports whether that was acknowledged.
func (c *client) startIn(hub history.TaskHub, prefix, name string, input any) (ref api.InstanceRef, ok bool) {
	data, err := json.Marshal(input)
	if err != nil {
		panic(err)
	}
	identity := c.identity()
	req := api.StartRequest{
		Instance:  api.InstanceRef{Hub: hub, ID: history.InstanceID(prefix + identity.ID)},
		Execution: c.newExecution(), Name: name, Input: data, Identity: identity,
	}
	err, _ = c.ask(&req.Identity, func(ctx context.Context, node caller) error {
		req.Execution = tried(req.Execution)
		_, err := node.StartInstance(ctx, req)
		return err
	})
	return req.Instance, err == nil
}

// counterOf returns the counter of a client. Only that client adds to it, so the client knows how
// many additions there are.
func counterOf(number int) api.InstanceRef {
	return api.InstanceRef{Hub: "sim", ID: counter.Key(fmt.Sprint(number)).ID()}
}

// count adds one to the client's counter, now or at a scheduled time. Sometimes it sends an operation
// that changes the state and then fails, which must have no effect.
func (c *client) count() {
	req := api.SignalRequest{Entity: counterOf(c.number), Operation: count.Name(), Input: history.Payload("1"), Identity: c.identity()}
	switch c.rng.IntN(4) {
	case 0:
		req.Input = history.Payload("1000000")
	case 1:
		req.ScheduledTime = time.Now().Add(time.Duration(c.rng.IntN(20_000)) * time.Millisecond) // before the checkers give up
	}
	err, known := c.ask(&req.Identity, func(ctx context.Context, node caller) error { return node.Signal(ctx, req) })
	if string(req.Input) != "1" {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	n := c.counted[c.number]
	if n == nil {
		n = &counting{}
		c.counted[c.number] = n
	}
	if err == nil {
		n.least++
	}
	if err == nil || !known {
		n.most++
	}
}

// checkBank checks the guarantees of entities (G8). All payments and audits have ended, and each
// audit found the same total. All additions were made exactly once. At the end no entity is locked
// or has messages.
func (l *workload) checkBank() {
	c := l.client(0, 3)
	for _, b := range l.banked {
		if l.enough() {
			return
		}
		got, err := c.awaitEnd(b.ref)
		var output int64
		if err == nil && got.Status == history.Completed {
			err = json.Unmarshal(got.Output, &output)
		}
		if err != nil || got.Status != history.Completed || output != b.want {
			l.complain("G8: %s is %v with %s, want Completed with %d; %v, failure %+v, waits for %q", b.ref.ID, got.Status, got.Output, b.want, err, got.Failure, got.Waiting)
		}
	}
	l.checkEntitiesAtRest()
	for number, n := range l.counted {
		var e api.Entity
		err, _ := c.ask(nil, func(ctx context.Context, node caller) (err error) {
			e, err = node.Entity(ctx, api.EntityStatusRequest{Entity: counterOf(number), State: true})
			return err
		})
		var made int64
		if err == nil && e.Exists {
			err = json.Unmarshal(e.State, &made)
		}
		if err != nil || made < n.least || made > n.most {
			l.complain("G8: counter %d is %s; %d additions were acknowledged and %d may have been made; %v", number, e.State, n.least, n.most, err)
		}
	}
}

// checkEntitiesAtRest waits until no entity is locked or has messages.
func (l *workload) checkEntitiesAtRest() {
	busy := "never looked at"
	for deadline := time.Now().Add(healTime); busy != "" && time.Now().Before(deadline); time.Sleep(time.Second) {
		var err error
		if busy, err = l.busyEntity(); err != nil {
			l.complain("check entities: %v", err)
			return
		}
	}
	if busy != "" {
		l.complain("G8: %v after the last fault: %s", healTime, busy)
	}
}

// busyEntity describes an entity that is locked or has messages, or returns "".
func (l *workload) busyEntity() (busy string, err error) {
	for p := uint32(1); p <= l.world.partitions && busy == "" && err == nil; p++ {
		var r reader
		if r, err = l.state(p); err != nil {
			return "", err
		}
		err = partition.ListEntities(r, p, "sim", "", "", func(a partition.Address) (bool, error) {
			rec, err := partition.ReadRecord(r, a)
			if err != nil || rec == nil {
				return true, err
			}
			if rec.InUse() {
				busy = fmt.Sprintf("%s is %s", a, rec)
			}
			return busy == "", nil
		})
	}
	return busy, err
}
