package workers

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/cluster/access"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/oidctest"
)

func TestOnlyThreeEmptyListsMeanEverything(t *testing.T) {
	if f := filterOf(&durabletask.WorkItemFilters{}); f != nil {
		t.Errorf("three empty lists give the filter %v, want none", f)
	}
	f := filterOf(&durabletask.WorkItemFilters{Entities: []*durabletask.EntityFilter{{Name: "box"}}})
	for kind := range history.WorkKinds {
		if got := f.Matches(history.Work{Kind: kind, Name: "box"}); got != (kind == history.EntityWork) {
			t.Errorf("a filter with only an entity matches the %v: %v", kind, got)
		}
	}
}

func TestFiltersOfOneNameAddUp(t *testing.T) {
	filter := filterOf(&durabletask.WorkItemFilters{Activities: []*durabletask.ActivityFilter{
		{Name: "Pay", Versions: []string{"1"}}, {Name: "pay", Versions: []string{"2"}},
		{Name: "pack"}, {Name: "pack", Versions: []string{"1"}},
		{Name: "ship", Versions: []string{"1"}}, {Name: "ship"},
	}})
	for work, want := range map[history.Work]bool{
		{Kind: history.ActivityWork, Name: "PAY", Version: "1"}:  true,
		{Kind: history.ActivityWork, Name: "pay", Version: "2"}:  true,
		{Kind: history.ActivityWork, Name: "pay", Version: "3"}:  false,
		{Kind: history.ActivityWork, Name: "pack", Version: "3"}: true,
		{Kind: history.ActivityWork, Name: "ship", Version: "3"}: true,
		{Kind: history.OrchestratorWork, Name: "ship"}:           false,
	} {
		if got := filter.Matches(work); got != want {
			t.Errorf("%v matches: %v, want %v", work, got, want)
		}
	}
}

func TestWorkerWhoseTokenExpires(t *testing.T) {
	for _, then := range []string{"answers in time", "answers later", "has no new token", "has no new token, and sends no completion token", "loses its grant", "dies"} {
		t.Run(then, func(t *testing.T) {
			idp, file := oidctest.New(t), filepath.Join(t.TempDir(), "access.yaml")
			synctest.Test(t, func(t *testing.T) { expire(t, idp, file, then) })
		})
	}
}

func expire(t *testing.T, idp *oidctest.Issuer, file, then string) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	grant := func(role string) {
		must(os.WriteFile(file, []byte(`issuers: [{name: corp, url: "`+idp.URL+`", audience: reprise, grants: [{claims: {sub: alice}, roles: {default: `+role+`}}]}]`), 0o600))
	}
	grant("work")
	control, err := access.Open(access.Config{File: file})
	must(err)
	go control.Run(t.Context())
	pass := func(d time.Duration) {
		time.Sleep(d) // simulated
		synctest.Wait()
	}
	fresh := func() string { return idp.Token(oidctest.Claims{"exp": time.Minute}) }
	n, first := newTestNode(t), fresh()
	call := access.Call{Credentials: access.Credentials{Token: first, Address: "old"}, Needs: api.Need{Role: api.RoleWork}, TaskHub: "default", Long: true}
	ctx, admission, err := control.Admit(t.Context(), call)
	must(err)
	defer admission.End("", api.Subject{})
	answer := func(m *durabletask.WorkItem, token string) error {
		call.Credentials, call.Long, call.Needs.Follows = access.Credentials{Token: token, Address: "new"}, false, true
		ctx, admission, err := control.Admit(t.Context(), call)
		defer admission.End("", api.Subject{})
		if err != nil {
			return err
		}
		return n.pool.Answer(ctx, Answer{From: testCaller, Kind: history.ActivityWork, Token: m.GetCompletionToken(), Message: &durabletask.ActivityResponse{InstanceId: "a"}})
	}
	items, die := n.connectIn(ctx)
	l := n.pool.links[testCaller.Hub][0]
	results, _ := n.attempt("a", 0)
	m := <-items
	if then == "answers in time" {
		pass(time.Minute)
		must(answer(m, fresh()))
		pass(time.Minute)
		must(l.ctx.Err())
	} else {
		pass(3 * time.Minute)
		must(l.stream.Err())
		if len(results) > 0 || n.pool.bestFor(history.Work{Hub: testCaller.Hub, Kind: history.ActivityWork}, false) != nil {
			t.Fatal("the worker must keep its activity, and get no other")
		}
	}
	switch then {
	case "answers later":
		must(answer(m, fresh()))
	case "has no new token", "has no new token, and sends no completion token":
		own, others := answer(m, first), answer(m, idp.Token(oidctest.Claims{"sub": "bob", "exp": -time.Hour}))
		if own == nil || others == nil {
			t.Fatal("an expired token could answer")
		}
		task := &durabletask.ActivityResponse{InstanceId: "a"}
		must(n.pool.AnswerRefused(t.Context(), Answer{From: testCaller, Token: "of-another-worker@n1", Message: task}, own))
		must(n.pool.AnswerRefused(t.Context(), Answer{From: Caller{Hub: "other"}, Token: m.GetCompletionToken()}, own))
		must(n.pool.AnswerRefused(t.Context(), Answer{From: testCaller, Message: &durabletask.ActivityResponse{InstanceId: "a", TaskId: 1}}, own))
		replica := testCaller
		replica.Connection += "1"
		n.pool.mu.Lock()
		n.pool.former = append(n.pool.former, replica.Connection)
		n.pool.mu.Unlock()
		must(n.pool.AnswerRefused(t.Context(), Answer{From: replica, Message: task}, own))
		must(n.pool.AnswerRefused(t.Context(), Answer{From: testCaller, Message: task}, others))
		setAttempt := func(number int) {
			n.pool.mu.Lock()
			defer n.pool.mu.Unlock()
			n.pool.byToken[m.GetCompletionToken()].activity.Number = number
		}
		setAttempt(2) // the answer may be that to the first one
		must(n.pool.AnswerRefused(t.Context(), Answer{From: testCaller, Message: task}, own))
		setAttempt(1)
		pass(time.Minute)
		if l.stream.Err() != nil || len(results) > 0 {
			t.Fatal("a refused answer that is not for an item of the worker has ended its work")
		}
		refused := Answer{From: testCaller, Message: task}
		if then == "has no new token" {
			refused.Token = m.GetCompletionToken()
		}
		must(n.pool.AnswerRefused(t.Context(), refused, own))
	case "loses its grant":
		grant("read")
	case "dies":
		die()
	}
	pass(time.Minute)
	if l.stream.Err() == nil || len(results) != 1 {
		t.Fatalf("the stream ended with %v, and there are %d results", l.stream.Err(), len(results))
	}
	if r := <-results; r.Lost == strings.HasPrefix(then, "answers") || r.WorkerDied != (then == "dies") {
		t.Errorf("the attempt ended with %+v", r)
	}
}

func TestRosterKeepsAWorkerThatFinishesOperations(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newTestNode(t)
		items, die := n.connect()
		p, l := n.pool, n.pool.links[testCaller.Hub][0]
		work := history.Work{Hub: testCaller.Hub, Kind: history.EntityWork, Name: "counter"}
		p.lendInTurn(t.Context(), l, &item{Work: work, Operations: 1}, func(reply) {})
		<-items
		expect := func(want int) {
			t.Helper()
			time.Sleep(5 * time.Second) // simulated
			synctest.Wait()
			if names, serves := p.directory.Finishing(work), p.directory.AnyAt("n1", work.Hub); len(names) != want || want > 0 && !serves {
				t.Errorf("%q finish, want %d; leaders wait for their node: %t", names, want, serves)
			}
			if p.directory.Wants(work) || p.directory.Finishing(history.Work{Hub: "other"}) != nil {
				t.Error("the worker asks for work, or another task hub sees it")
			}
			p.mu.Lock()
			defer p.mu.Unlock()
			if len(p.slow.runs) != want {
				t.Errorf("witnesses know %d runs, want %d", len(p.slow.runs), want)
			}
		}
		l.disconnect(access.ErrRevoked) // as at the expiry of its token
		expect(1)
		die()
		expect(0)
		n.stop()
	})
}
