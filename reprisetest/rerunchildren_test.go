//go:build long

package reprisetest_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/reprisetest"
)

// clanRun runs a script of steps, and joins the answers. A step is one of these:
//
//	pay, ask   an activity; ask answers with the number of its call in this run, and fails the first time if the ID ends with "!"
//	send       an activity whose input has the answers so far
//	approve    waits for that event
//	a,b,c      children, side by side; the ID of each is that of the run, a dot and its word
var (
	clanRun     = reprise.NewOrchestrator[reprise.None, string]("clan")
	clanPay     = reprise.NewActivity[string, string]("pay")
	clanAsk     = reprise.NewActivity[string, string]("ask")
	clanSend    = reprise.NewActivity[string, string]("send")
	clanApprove = reprise.NewEvent[string]("approve")
)

type clan struct {
	*site
	t *testing.T

	mu      sync.Mutex // guards the fields below
	asked   map[reprise.InstanceID]int
	answers map[string]string // by key
	effects []string
}

// newClan starts the run "r". scripts has those of the runs that do not just pay and ask.
func newClan(t *testing.T, start starter, scripts map[reprise.InstanceID]string) *clan {
	c, r := &clan{t: t, asked: map[reprise.InstanceID]int{}, answers: map[string]string{}}, reprise.NewRegistry()
	activities := map[string]reprise.Activity[string, string]{"pay": clanPay, "ask": clanAsk, "send": clanSend}
	for name, a := range activities {
		reprise.Bind(r, a, func(ctx context.Context, in string) (string, error) {
			id, key := reprise.Attempt(ctx).Instance, reprise.Attempt(ctx).Key
			c.mu.Lock()
			defer c.mu.Unlock()
			if answer, known := c.answers[key]; known {
				return answer, nil
			}
			if c.effects = append(c.effects, fmt.Sprintf("%s:%s%s", id, name, in)); name != "ask" {
				c.answers[key] = ""
			} else if c.asked[id]++; c.asked[id] == 1 && strings.HasSuffix(string(id), "!") {
				return "", reprise.NewError("refused", "no answer")
			} else {
				c.answers[key] = fmt.Sprint(c.asked[id])
			}
			return c.answers[key], nil
		})
	}
	reprise.Bind(r, clanRun, func(o *reprise.Orchestration, _ reprise.None) (all string, err error) {
		script, ok := scripts[o.InstanceID()]
		if !ok {
			script = "pay ask"
		}
		for step := range strings.FieldsSeq(script) {
			answers := []string{""}
			switch step {
			case "pay", "ask":
				answers[0], err = activities[step].Call(o, "")
			case "send":
				_, err = clanSend.Call(o, all)
			case "approve":
				_, err = clanApprove.Await(o)
			default:
				answers, err = reprise.Map(o, strings.Split(step, ","), 1000, func(o *reprise.Orchestration, word string) reprise.Future[string] {
					return clanRun.Start(o, reprise.None{}, reprise.ChildID(o.InstanceID()+"."+reprise.InstanceID(word)))
				})
			}
			if all += strings.Join(answers, ""); err != nil {
				return "", err
			}
		}
		return all, nil
	})
	c.site = start(t, r, reprisetest.MayPark())
	_, err := client.Run(t.Context(), c.Client(), clanRun, reprise.None{}, client.WithID("r"))
	succeeds(t, err)
	c.settle()
	return c
}

// settle returns the effects up to a minute from now.
func (c *clan) settle() string {
	time.Sleep(time.Minute) // simulated
	c.mu.Lock()
	defer c.mu.Unlock()
	defer func() { c.effects = nil }()
	return strings.Join(slices.Sorted(slices.Values(c.effects)), " ")
}

// is checks the effects of a request, and what has become of "r".
func (c *clan) is(request error, want, effects string) {
	c.t.Helper()
	succeeds(c.t, request)
	did := c.settle()
	in, err := c.Client().Status(c.t.Context(), "r")
	succeeds(c.t, err)
	got := in.Status.String()
	if in.Status == history.Completed {
		got, err = client.Attach(c.Client(), clanRun, "r").Result(c.t.Context())
	} else if in.Parked != "" {
		got = "parked"
	}
	if got != want || did != effects {
		c.t.Fatalf("got %q (%v %v %s %s) with the effects %q, want %q with %q", got, err, in.Failure, in.Parked, in.Waiting, did, want, effects)
	}
}

// guardOf is like [backTo], but a "^" in front takes the parents along.
func guardOf(words string) *history.Guard {
	words, withParents := strings.CutPrefix(words, "^")
	g := backTo(words)
	g.WithParents = withParents
	return g
}

func (c *clan) rewind(id reprise.InstanceID, words string) error {
	return c.Client().RewindWith(c.t.Context(), id, client.RewindOptions{Guard: guardOf(words)})
}

// plans checks the objections of a dry run, and its lines except for kept results.
func (c *clan) plans(id reprise.InstanceID, words, want string) {
	c.t.Helper()
	p, err := c.Client().Preview(c.t.Context(), id, client.Change{Action: history.Rewind, Guard: guardOf(words)})
	if err != nil || p.Plan == nil {
		c.t.Fatalf("%+v, %v", p, err)
	}
	got := fmt.Sprint(p.Plan.Objections)
	for _, s := range p.Plan.Steps {
		if s.Reason != history.ReasonResultKept {
			got += fmt.Sprintf(" %s:%s:%s", s.Instance, s.Name, s.Reason)
		}
	}
	if got != want {
		c.t.Fatalf("got the plan %s (%s), want %s", got, p.Refusal, want)
	}
	if p.Refusal != "" && !errors.Is(c.rewind(id, words), client.ErrRefused) {
		c.t.Fatalf("it is not refused, although the dry run says: %s", p.Refusal)
	}
}

func (c *clan) purge(id reprise.InstanceID) error {
	_, err := c.Client().Purge(c.t.Context(), id)
	return err
}

func (c *clan) approve(id reprise.InstanceID) error {
	return client.Raise(c.t.Context(), c.Client(), id, clanApprove, "ok")
}

// inBulk runs a job for the IDs with a prefix. trees is how many rewinds it must make, and its dry run predict.
func (c *clan) inBulk(prefix reprise.InstanceID, words string, trees int64) error {
	c.t.Helper()
	ctx, f, change := c.t.Context(), client.Filter{IDPrefix: prefix}, client.Change{Action: history.Rewind, Guard: guardOf(words), Reason: newReason()}
	dry, err := client.Do(ctx, c.Client(), api.PreviewJob, api.JobPreviewParams{JobParams: api.JobParams{Filter: f, Change: change, AnyNumber: true}})
	if err != nil || dry.Rewinds.Accepted != trees || dry.Rewinds.Objected != 0 {
		c.t.Fatalf("the dry run has %+v, %v; want %d rewinds", dry.Rewinds, err, trees)
	}
	id, _, err := c.Client().StartJob(ctx, f, change, client.AnyNumber())
	succeeds(c.t, err)
	time.Sleep(time.Minute) // simulated
	job, err := c.Client().Job(ctx, id)
	if job.Status != history.Completed || job.Done != trees {
		c.t.Fatalf("the job is %+v, want %d rewinds", job, trees)
	}
	return err
}

// refusedInBulk is inBulk for a job that must report a refusal, and rewind nothing.
func (c *clan) refusedInBulk(prefix reprise.InstanceID, words string) error {
	c.t.Helper()
	id, _, err := c.Client().StartJob(c.t.Context(), client.Filter{IDPrefix: prefix}, client.Change{Action: history.Rewind, Guard: guardOf(words)}, client.AnyNumber())
	succeeds(c.t, err)
	time.Sleep(time.Minute) // simulated
	job, err := c.Client().Job(c.t.Context(), id)
	if job.Done != 0 || job.Failed == 0 {
		c.t.Fatalf("the job is %+v, want a refusal", job)
	}
	return err
}

func TestRerunInChildrenAndGrandchildren(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		c := newClan(t, start, map[reprise.InstanceID]string{"r": "pay a,b,c pay d send", "r.b": "pay", "r.c": "pay x,y"})
		c.plans("r", "none", "[from]")
		c.plans("r", "ask deliver clan", "[] r:clan:rewound r:clan:unclaimed r:clan:rewound r:pay:unclaimed r:clan:rewound r:send:unclaimed "+
			"r.a:ask:new-key r.c:clan:rewound r.c:clan:rewound r.d:ask:new-key r.c.x:ask:new-key r.c.y:ask:new-key")
		err := c.rewind("r", "ask deliver clan")
		c.Crash()
		c.is(err, "parked", "r.a:ask r.c.x:ask r.c.y:ask r.d:ask")
		c.is(c.rewind("r", " ignore send"), "2222", "r:send2222")
		c.is(c.rewind("r.c", "^first:ask ignore send deliver clan"), "2332", "r.c.x:ask r.c.y:ask r:send2332")
		c.plans("r.c.y", "ask", "[parent] r.c.y:ask:new-key r.c:clan:overtaken")
		c.is(c.rewind("r.c.y", "^ask redo ask ignore send deliver clan"), "2342", "r.c.y:ask r:send2342")
	})
}

func TestRerunInChildrenOfEachStatus(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		c := newClan(t, start, map[reprise.InstanceID]string{"r": "done,open,!", "r.open": "pay ask approve approve"})
		c.is(c.approve("r.open"), "Running", "")
		c.plans("r", "ask", "[decision] r:clan:rewound r:clan:rewound r:clan:rewound r.done:ask:new-key r.open:ask:new-key r.open:approve:message r.!:ask:same-key")
		c.is(c.rewind("r", "ask drop approve"), "Running", "r.!:ask r.done:ask r.open:ask")
		c.is(c.approve("r.open"), "Running", "")
		c.is(c.approve("r.open"), "222", "")
	})
}

func TestRerunInAChildAsksAboutTheMessagesOfItsParent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newClan(t, startInNode, map[reprise.InstanceID]string{"r": "a approve approve send"})
		c.is(c.approve("r"), "Running", "")
		c.plans("r.a", "^ask", "[decision] r:clan:rewound r:approve:message r.a:ask:new-key")
		c.is(c.rewind("r.a", "^ask drop approve"), "Running", "r.a:ask")
		c.is(c.approve("r"), "Running", "")
		c.is(c.approve("r"), "2", "r:send2")
	})
}

func TestRerunOfAFailedChildWithItsParents(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newClan(t, startInNode, map[reprise.InstanceID]string{"r": "pay a send", "r.a": "b !"})
		c.plans("r.a.b", "^", "[from]")
		c.is(c.rewind("r.a.!", "^"), "12", "r.a.!:ask r:send12")
	})
}

// All children have one name, so a decision that is meant for "r.a.!" also applies to the child that has the step.
func TestRerunIsRefusedIfItsChildKeepsItsFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newClan(t, startInNode, map[reprise.InstanceID]string{"r": "a", "r.a": "send !"})
		c.plans("r", "send keep-failure clan", "[from] r:clan:unclaimed")
		c.plans("r.a", "^send keep-failure clan", "[from] r:clan:unclaimed")
		c.is(c.rewind("r.a", "^send keep-failure 2 deliver clan"), "Failed", "r.a:send")
	})
}

// The parent has canceled the child, so its history has no failure of that one.
func TestRerunIsRefusedIfItsChildStaysCanceled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newClan(t, startInNode, map[reprise.InstanceID]string{"r": "a", "r.a": "send approve"})
		c.is(client.Cancel(t.Context(), c.Client(), "r"), "Canceled", "")
		opts := client.RewindOptions{Undone: history.Undone("").AllowRepeats(), Guard: guardOf("send keep-failure clan")}
		if err := c.Client().RewindWith(t.Context(), "r", opts); !errors.Is(err, client.ErrRefused) || !strings.Contains(err.Error(), "keeps its failure") {
			t.Fatalf("got %v, want a refusal", err)
		}
		opts.Guard = guardOf("send")
		c.is(c.Client().RewindWith(t.Context(), "r", opts), "Running", "r.a:send")
	})
}

func TestRerunLeavesOutAChildThatKeepsItsFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newClan(t, startInNode, map[reprise.InstanceID]string{"r": "a,!"})
		c.is(c.rewind("r", "pay keep-failure clan"), "Failed", "r.a:pay")
	})
}

func TestRerunTakesTheLastCallOfEachChild(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newClan(t, startInNode, map[reprise.InstanceID]string{"r": "a,b", "r.b": "ask pay ask"})
		if err := c.rewind("r", "ask"); !errors.Is(err, client.ErrRefused) || !strings.Contains(err.Error(), `"r.b"`) {
			t.Fatalf("got %v, want a refusal because of the child with two calls", err)
		}
		c.is(c.rewind("r", "last:ask"), "213", "r.a:ask r.b:ask")
		c.is(c.rewind("r.b", "^1 ignore 3"), "243", "r.b:ask")
	})
}

// The release has run a part of each child. They go back, and do not start anew.
func TestRerunFromAReleaseInChildren(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newClan(t, startInWorker, map[reprise.InstanceID]string{"r": "a,b ask c", "r.a": "ask pay", "r.b": "ask pay"})
		c.is(c.rewind("r", "release:test deliver clan"), "2221", "r.a:ask r.b:ask r:ask")
	})
}

// The release has also run the later child, and the one below that.
func TestJobFromAReleaseLeavesLaterChildrenToTheirParent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newClan(t, startInWorker, map[reprise.InstanceID]string{"r": "ask c", "r.c": "x", "r.c.x": "ask"})
		c.is(c.inBulk("r", "release:test redo clan", 1), "22", "r.c.x:ask r:ask")
	})
}

// The later child has the name of the one that goes back. A sibling in the same Map needs no decision.
func TestRerunAsksAboutALaterChildWithTheSameName(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newClan(t, startInNode, map[reprise.InstanceID]string{"r": "a,b review", "r.b": "pay", "r.review": "approve"})
		c.is(c.approve("r.review"), "1", "")
		c.plans("r", "ask", "[decision] r:clan:rewound r:clan:unclaimed r:clan:unclaimed r:clan:message r.a:ask:new-key")
		c.is(c.rewind("r", "ask deliver clan"), "2", "r.a:ask")
	})
}

func TestRerunDoesNotPassOverAPurgedChild(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newClan(t, startInNode, map[reprise.InstanceID]string{"r": "a,b"})
		succeeds(t, c.purge("r.b"))
		c.plans("r", "ask", "[decision] r:clan:rewound r:clan:unclaimed r.a:ask:new-key")
		c.is(c.rewind("r", "ask keep-result clan"), "21", "r.a:ask")
	})
}

// The second child goes back only when the first one has ended. Until then, it may change.
func TestParentIsSuspendedIfItsChildCannotGoBack(t *testing.T) {
	for name, change := range map[string]func(*clan) error{
		"rewound": func(c *clan) error { // after its rewind, the parent's history cannot rule out a saga
			alone := &history.Guard{From: "pay", Decisions: []history.Decision{{Choice: history.RunAgain, Step: "clan"}}}
			return c.Client().RewindWith(context.Background(), "r.b", client.RewindOptions{Undone: history.KeepUndone, Guard: alone})
		},
		"purged": func(c *clan) error { return c.purge("r.b") },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newClan(t, startInNode, map[reprise.InstanceID]string{"r": "a b", "r.a": "ask approve"})
				c.is(c.approve("r.a"), "11", "r.b:ask r.b:pay")
				c.is(c.rewind("r", "ask drop approve deliver clan"), "Running", "r.a:ask")
				succeeds(t, change(c))
				c.settle()
				c.is(c.approve("r.a"), "Suspended", "")
				if why, err := c.Client().Why(t.Context(), "r"); err != nil || !strings.Contains(fmt.Sprintf("%+v", why), "could not go back") {
					t.Fatalf("%+v, %v", why, err)
				}
				if name == "purged" {
					c.is(c.Client().Resume(t.Context(), "r", ""), "Failed", "")
					return
				}
				c.is(c.rewind("r.b", "^ask"), "Suspended", "")
				c.is(c.Client().Resume(t.Context(), "r", ""), "22", "r.b:ask")
			})
		})
	}
}

// The children fill more than one page of the job.
func TestJobRewindsEachTreeOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const n = 120
		var words, asks []string
		for i := range n {
			words, asks = append(words, fmt.Sprint("a", i)), append(asks, fmt.Sprintf("r.a%d:ask", i))
		}
		slices.Sort(asks)
		c := newClan(t, startInNode, map[reprise.InstanceID]string{"r": strings.Join(words, ",") + ",b"})
		all := strings.Join(asks, " ")
		c.is(c.inBulk("r", "ask", 1), strings.Repeat("2", n+1), all+" r.b:ask")
		c.is(c.refusedInBulk("r", "ask"), strings.Repeat("2", n+1), "")
		c.is(c.refusedInBulk("r.a", "^ask"), strings.Repeat("2", n+1), "")
		c.is(c.inBulk("r.a", "^ask redo ask", 1), strings.Repeat("3", n)+"2", all)
		c.is(c.inBulk("r", "^ask redo ask", 1), strings.Repeat("4", n)+"3", all+" r.b:ask")
	})
}

func TestJobRewindsAParentAndItsChildrenFromTheirOwnSteps(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newClan(t, startInNode, map[reprise.InstanceID]string{"r": "a ask b"})
		c.is(c.rewind("r", "first:ask deliver clan"), "121", "r:ask")
		c.is(c.inBulk("r", "^ask deliver clan", 1), "232", "r.a:ask r.b:ask r:ask")
	})
}

// The children have generated IDs, and the time in their inputs. A new run would have no earlier execution.
func TestRerunFindsItsChildrenAgain(t *testing.T) {
	for name, c := range map[string]struct {
		first string
		opts  []reprise.ChildOption
	}{"plain": {"a", nil}, "queued": {"a", []reprise.ChildOption{reprise.InQueue(graceQueue, "")}}, "running": {"slow", nil}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				d := newBureau(t, startInNode, func(o *reprise.Orchestration) (string, error) {
					first, err := bureauChild.Call(o, c.first, c.opts...)
					if err != nil {
						return "", err
					}
					second, err := bureauChild.Call(o, o.Now().UTC().Format(time.RFC3339), c.opts...)
					return first + second, err
				})
				succeeds(t, d.start())
				time.Sleep(time.Minute) // simulated
				succeeds(t, d.rewind("ask deliver bureau.child"))
				time.Sleep(6 * time.Minute) // simulated
				want, rewound := "34", 2
				if c.first == "slow" { // the step was open, so it has kept its key
					want, rewound = "12", 1
				}
				got, err := client.Attach(d.Client(), bureauRun, "order").Result(t.Context())
				if err != nil || got != want {
					t.Fatalf("got %q, %v; want %q", got, err, want)
				}
				children := 0
				for in, err := range d.Client().List(t.Context(), client.Filter{Parent: "order"}) {
					succeeds(t, err)
					child, err := d.Client().Status(t.Context(), in.ID)
					succeeds(t, err)
					children, rewound = children+1, rewound-len(child.Earlier)
				}
				if children != 2 || rewound != 0 {
					t.Errorf("it has %d children, and %d rewinds are missing", children, rewound)
				}
			})
		})
	}
}

// The first try of the child has failed. It must neither run again nor get the old result of the second.
func TestRerunInARetriedChild(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newBureau(t, func(t *testing.T, r *reprise.Registry, opts ...reprisetest.Option) *site {
			reprise.Bind(r, clanRun, func(o *reprise.Orchestration, _ reprise.None) (string, error) {
				if answer, err := bureauPay.Call(o, "a"); err != nil || answer == "1" {
					return "", errors.New("the first try fails")
				}
				return bureauAsk.Call(o, "q")
			})
			return startInNode(t, r, opts...)
		}, func(o *reprise.Orchestration) (string, error) {
			return clanRun.Call(o, reprise.None{}, reprise.Retry(2, time.Second))
		})
		d.is(d.start(), "3", "pay(a) pay(a) ask(q)")
		d.is(d.rewind("ask"), "4", "ask(q)")
	})
}

// A later page of a job meets a tree that the job has rewound: the second child comes 100 runs before the first.
func TestJobDoesNotComeBackToATree(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newClan(t, startInNode, map[reprise.InstanceID]string{"r": "a approve b"})
		for i := range 100 {
			_, err := client.Run(t.Context(), c.Client(), clanRun, reprise.None{}, client.WithID(reprise.InstanceID(fmt.Sprint("r.x", i))))
			succeeds(t, err)
		}
		c.settle()
		c.is(c.approve("r"), "11", "r.b:ask r.b:pay")
		succeeds(t, c.inBulk("r.", "^ask deliver approve deliver clan", 101))
		c.settle()
		c.is(nil, "22", "")
	})
}
