package leader

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/datadriven"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/partition"
)

// storyCommand is a command of a story with its arguments.
type storyCommand struct {
	*datadriven.TestData
	t *testing.T
}

// arg returns the i-th argument.
func (c storyCommand) arg(i int) string {
	if len(c.CmdArgs) <= i {
		c.Fatalf(c.t, "argument %d is missing", i+1)
	}
	return c.CmdArgs[i].Key
}

// opt returns the value of the argument "name=value", or "".
func (c storyCommand) opt(name string) string {
	for _, a := range c.CmdArgs {
		if a.Key == name && len(a.Vals) == 1 {
			return a.Vals[0]
		}
	}
	return ""
}

// number is opt for numbers; 0: there is none.
func (c storyCommand) number(name string) int { return number0(c.opt(name)) }

// run is the run that a request is for; empty: any.
func (c storyCommand) run() api.Run { return api.Run(c.opt("run")) }

func number0(arg string) int {
	if arg == "" {
		return 0
	}
	return number(arg)
}

// context ends after the argument "for=DURATION", if there is one.
func (c storyCommand) context() context.Context {
	ctx := context.Background()
	if limit := c.opt("for"); limit != "" {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, duration(c.t, limit))
		_ = cancel // the story's clock ends it
	}
	return ctx
}

func (s *story) setLimits(c storyCommand) {
	s.limits = Limits{
		Timers: c.number("timers"), Attempts: c.number("tasks"), Instances: c.number("instances"), Runnable: c.number("runnable"),
		Episodes: max(c.number("episodes"), 1), Events: c.number("events"), EventBytes: c.number("event-bytes"),
		FullEvents: c.number("full"), FullBytes: c.number("full-bytes"),
		LaneMessages: c.number("lane-messages"), LaneStarts: c.number("lane-starts"),
		Watchers: c.number("watchers"), InFlight: storyInFlight,
	}
	s.level, s.maxEntry, s.streamMax = c.number("level"), c.number("max-entry"), int64(c.number("stream-bytes"))
}

// takeOver starts the next leader.
func (s *story) takeOver(c storyCommand) {
	s.nodes.survey, s.nodes.hold = nil, make(chan struct{})
	if name := c.opt("survey"); name == "given" {
		s.nodes.surveyGiven()
	} else if name != "" {
		s.nodes.survey = []contract.AttemptID{s.newestAttempt(name, c.opt("fence"))}
	}
	s.lead()
	if !c.HasArg("slow-survey") {
		synctest.Wait() // print what the new leader does before the nodes answer
		close(s.nodes.hold)
	}
}

func (s *story) terminate(c storyCommand) {
	req := api.TerminateRequest{Instance: ref(c.arg(0)), Run: c.run(), Reason: history.Payload(c.opt("reason")), Recurse: c.HasArg("recurse"), Strict: c.HasArg("strict"), Identity: s.identity(c.t, c.opt)}
	go func() {
		_, err := s.leader.Terminate(context.Background(), req)
		s.heard("terminated %s: %v", req.Instance.ID, err)
	}()
}

func (s *story) cancel(c storyCommand) {
	req := api.CancelRequest{Instance: ref(c.arg(0)), Run: c.run(), Reason: c.opt("reason"), Identity: s.identity(c.t, c.opt)}
	go func() { s.heard("cancel of %s: %v", req.Instance.ID, s.leader.Cancel(context.Background(), req)) }()
}

func (s *story) raise(c storyCommand) {
	req := api.RaiseRequest{Instance: ref(c.arg(0)), Run: c.run(), Name: c.arg(1), Data: history.Payload(c.opt("data")), Identity: s.identity(c.t, c.opt)}
	req.Trace, req.RefuseEnded = traceOf(c.opt), c.HasArg("strict")
	go func() { s.heard("raised for %s: %v", req.Instance.ID, s.leader.Raise(context.Background(), req)) }()
}

func (s *story) update(c storyCommand) {
	req := api.UpdateRequest{Instance: ref(c.arg(0)), Run: c.run(), Name: c.arg(1), Input: history.Payload(c.opt("data")), Identity: s.identity(c.t, c.opt)}
	if n := c.number("size"); n > 0 {
		req.Input = make(history.Payload, n)
	}
	ctx := c.context()
	go func() {
		reply, err := s.leader.Update(ctx, req)
		text := short(reply.Result)
		if reply.Failure != nil {
			text = fmt.Sprintf("refused=%t failure: %s", reply.Refused, partition.FailureText(reply.Failure))
		}
		s.heard("update %s of %s: %s %v", req.Identity.ID, req.Instance.ID, text, err)
	}()
}

func (s *story) query(c storyCommand) {
	req := api.QueryRequest{Instance: ref(c.arg(0)), Run: c.run(), Name: c.arg(1)}
	ctx := c.context()
	go func() {
		a, err := s.leader.Query(ctx, req)
		if a.Failure != nil {
			err = errors.New(a.Failure.Message)
		}
		s.heard("query %s of %s: %s %v", req.Name, req.Instance.ID, short(a.Result), err)
	}()
}

func (s *story) complete(c storyCommand) {
	r := contract.ActivityResult{Attempt: s.newestAttempt(c.arg(0), c.opt("fence")), Node: "n1", Result: history.Payload(c.opt("result"))}
	if f := c.opt("failure"); f != "" {
		r.Result = nil
		r.Failure = &history.Failure{Type: cmp.Or(c.opt("type"), "error"), Message: f, Code: c.opt("code"), NonRetriable: c.HasArg("final")}
	}
	if n := c.number("size"); n > 0 {
		r.Result = make(history.Payload, n)
	}
	s.leader.Complete(r, func(err error) { s.heard("result of %s recorded: %v", describeAttempt(r.Attempt), err) })
}

func (s *story) wait(c storyCommand) {
	req := api.WaitRequest{Instance: ref(c.arg(0)), Run: c.run(), Ended: !c.HasArg("started"), Payloads: true}
	ctx := c.context()
	go func() {
		in, err := s.leader.Wait(ctx, req)
		s.heard("waited for %s: %s %s %v", req.Instance.ID, in.Status, short(in.Output), err)
	}()
}

func (s *story) history(c storyCommand) string {
	page, err := s.leader.History(c.t.Context(), api.HistoryRequest{Instance: ref(c.arg(0)), Run: c.run(), Execution: history.ExecutionID(c.opt("execution")), Earlier: true})
	if err != nil {
		return err.Error() + "\n"
	}
	var out strings.Builder
	for _, e := range page.Events {
		fmt.Fprintln(&out, history.Describe(e))
	}
	return out.String()
}

// deliver brings messages of another partition.
func (s *story) deliver(c storyCommand) {
	run := LaneRun{From: 8, To: 7, First: uint64(number(c.opt("first"))), Cut: uint64(c.number("cut"))}
	if from := c.number("from"); from != 0 {
		run.From = uint32(from)
	}
	for _, line := range strings.Split(c.Input, "\n") {
		run.Messages = append(run.Messages, s.farMessage(c.t, line).Encode())
	}
	s.leader.Deliver(run, func(a LaneAnswer, err error) {
		s.note("delivered from %d: received=%d%s %v", run.From, a.Received, describeFull(a.Full), err)
	})
}

// cut makes the partition take part in a cut.
func (s *story) cut(number uint64) {
	go func() {
		newest, err := s.leader.TakeCut(context.Background(), number)
		s.heard("newest cut: %d %v", newest, err)
	}()
}

// holdState notes what a state has that the leader gives out for a backup: its instances, and the
// messages to other partitions.
func (s *story) holdState(state HeldState) {
	var has []string
	for ok := state.Rows.First(); ok; ok = state.Rows.Next() {
		if table := partition.Table(state.Rows.Key()[4]); table == partition.TableInstances || table == partition.TableOutbox || table == partition.TableInbox {
			value, err := state.Rows.Value()
			if err != nil {
				s.t.Error(err)
			}
			has = append(has, partition.Describe(state.Rows.Key(), value))
		}
	}
	if err := state.Rows.Close(); err != nil {
		s.t.Error(err)
	}
	s.note("state at cut %d:\n  %s", state.Cut, strings.Join(has, "\n  "))
}

// ask asks for another partition whether entities are full.
func (s *story) ask(c storyCommand) {
	run := LaneRun{From: 8, To: 7}
	for i := range c.CmdArgs {
		run.Asked = append(run.Asked, ref(c.arg(i)))
	}
	s.leader.Deliver(run, func(a LaneAnswer, err error) { s.note("answered:%s %v", describeFull(a.Full), err) })
}

// answerRun answers the oldest run of messages to another partition.
func (s *story) answerRun(c storyCommand) {
	run := s.transport.next()
	if c.HasArg("failed") {
		run.done(LaneAnswer{}, errors.New("out of reach"))
		return
	}
	answer := LaneAnswer{Received: uint64(c.number("received")), Cut: uint64(c.number("cut"))}
	if id := c.opt("full"); id != "" {
		answer.Full = []FullEntity{{ref(id), int64(c.number("waiting")), int64(c.number("bytes"))}}
	}
	run.done(answer, nil)
}

// code changes what the executors run.
func (s *story) code(cmd, name string) {
	if entity, ok := strings.CutPrefix(name, "@"); ok {
		s.entityCode(cmd, entity)
		return
	}
	x := s.executor
	x.mu.Lock()
	defer x.mu.Unlock()
	name, version, versioned := strings.Cut(name, "@")
	switch cmd {
	case "lack":
		x.lacking[history.InstanceID(name)] = !x.lacking[history.InstanceID(name)]
	case "match":
		x.older = name == "older"
	case "bind", "unbind":
		if versioned {
			x.versions[name] = slices.DeleteFunc(x.versions[name], func(v string) bool { return v == version })
			if cmd == "bind" {
				x.versions[name] = append(x.versions[name], version)
			}
			return
		}
		x.bound["-"+name] = cmd == "unbind"
	case "break":
		x.broken[name] = true
	case "fail":
		x.failing[name] = true
	case "mend":
		delete(x.broken, name)
		delete(x.failing, name)
	case "block":
		x.slow[name] = make(chan struct{})
	case "unblock":
		close(x.slow[name])
		delete(x.slow, name)
	}
}

// farMessage reads a message of another partition.
func (s *story) farMessage(t *testing.T, line string) *partition.OutboxMessage {
	words := strings.Fields(line)
	m := &partition.OutboxMessage{Hub: history.DefaultTaskHub, To: history.InstanceID(words[1]), ToExecution: history.ExecutionID("x-" + words[1])}
	m.Event.ID = history.NoID
	switch words[0] {
	case "start", "rewind":
		started := &history.ExecutionStarted{Name: words[2], ExecutionID: m.ToExecution, Input: history.Payload("in " + words[1])}
		if len(words) > 3 {
			m.From, m.FromExecution = history.InstanceID(words[3]), history.ExecutionID("x-"+words[3])
			started.Parent = &history.ParentInstance{Name: "far", Instance: m.From, Execution: m.FromExecution, TaskID: int32(number(words[4]))}
			if len(words) > 5 {
				started.Parent.Depth = int32(number(words[5]))
			}
		}
		m.Event.Body = started
		if words[0] == "rewind" {
			m.Event.Body = &history.ExecutionRewound{Reason: "far away", Start: started}
		}
	case "completed", "failed":
		id := int32(number(words[2]))
		m.From, m.FromExecution = history.InstanceID(words[3]), history.ChildExecution(m.ToExecution, id)
		m.Event.Body = &history.SubOrchestrationInstanceCompleted{TaskID: id, Result: history.Payload(words[4])}
		if words[0] == "failed" {
			m.Event.Body = &history.SubOrchestrationInstanceFailed{TaskID: id, Failure: &history.Failure{Message: words[4]}}
		}
	case "grant":
		m.ToExecution, m.Event.Body = "", farGrant(words[1], words[2], number(words[3]))
	case "event":
		m.ToExecution = ""
		m.Event.Body = &history.EventRaised{Name: words[2], Input: history.Payload(words[3])}
	case "terminate":
		m.Event.Body = &history.ExecutionTerminated{Reason: history.Payload("far away"), Recurse: len(words) > 2}
	case "cancel":
		m.Event.Body = &history.ExecutionCancelRequested{Reason: words[2]}
	default:
		farEntityMessage(t, m, words)
	}
	return m
}

func (s *story) identity(t *testing.T, opt func(string) string) api.RequestIdentity {
	id := api.RequestIdentity{ID: cmp.Or(opt("receipt"), opt("request")), Receipt: opt("receipt") != ""}
	if id.ID != "" {
		id.Sent = s.begin
		if age := opt("age"); age != "" {
			id.Sent = time.Now().Add(time.Duration(s.skew.Load())).Add(-duration(t, age))
		}
	}
	return id
}

func describeFull(all []FullEntity) (text string) {
	for _, c := range all {
		text += fmt.Sprintf(" full=%s(%d", c.Entity.ID, c.Waiting)
		if c.Bytes > 0 {
			text += fmt.Sprintf(", %d bytes", c.Bytes)
		}
		text += ")"
	}
	return text
}
