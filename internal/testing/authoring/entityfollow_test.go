package authoring_test

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/history"
)

// reversed is a codec that writes JSON backwards.
type reversed struct{}

func (reversed) Encode(v any) ([]byte, error) {
	data, err := json.Marshal(v)
	slices.Reverse(data)
	return data, err
}

func (reversed) Decode(data []byte, v any) error {
	data = slices.Clone(data)
	slices.Reverse(data)
	return json.Unmarshal(data, v)
}

// An operation starts an orchestration, gets its outcome, and can cancel it.
func TestEntityFollows(t *testing.T) {
	queue := reprise.NewEntity[[]string]("queue")
	begin := reprise.NewOperation[string, history.InstanceID](queue, "begin")
	stop := reprise.NewOperation[history.InstanceID, reprise.None](queue, "stop")
	ended := reprise.NewOperation[reprise.Outcome, reprise.None](queue, "ended")
	job := reprise.NewOrchestrator[string, reprise.None]("job")

	r := reprise.NewRegistry(reprise.WithCodec(reversed{}))
	reprise.Bind(r, begin, func(e *reprise.EntityContext, _ *[]string, operation string) (history.InstanceID, error) {
		return job.StartDetached(e, "in", reprise.ChildID("job-1"), reprise.TellEndTo(reprise.NewOperation[reprise.Outcome, reprise.None](queue, operation)))
	})
	reprise.Bind(r, stop, func(e *reprise.EntityContext, _ *[]string, id history.InstanceID) (reprise.None, error) {
		return reprise.None{}, e.Cancel(id, "no need")
	})
	reprise.Bind(r, ended, func(_ *reprise.EntityContext, s *[]string, o reprise.Outcome) (reprise.None, error) {
		*s = append(*s, string(o.Instance)+" "+o.Status.String()+" "+o.Failure.Message)
		return reprise.None{}, nil
	})
	if err := r.Err(); err != nil {
		t.Fatal(err)
	}
	code, _ := r.Entity("queue")
	input := func(v any) history.Payload {
		data, err := reprise.EncodePayload(reversed{}, "input", v)
		if err != nil {
			t.Fatal(err)
		}
		return data
	}

	x := code.Begin(reprise.EntityInfo{Entity: "@queue@a", Execution: "ff"}, nil)
	x.Do("begin", history.Trace{}, input("ended"))
	x.Do("stop", history.Trace{Parent: "trace"}, input("job-1"))
	outcome := history.NewOutcome("job-1", history.Failed, &history.Failure{Message: "broken"})
	asJSON, _ := json.Marshal(outcome) // as leaders write it
	x.Do("ended", history.Trace{}, asJSON)
	x.Do("ended", history.Trace{}, input(outcome)) // as a test may send it
	x.Do("begin", history.Trace{}, input(""))
	x.Do("stop", history.Trace{}, input("@queue@b"))
	x.Do("stop", history.Trace{}, input(""))
	var sent []string
	for _, e := range x.Batch().Decided {
		sent = append(sent, history.Describe(e))
	}
	want := []string{
		`#0 SubOrchestrationInstanceCreated "job" instance="job-1" input="ni" detached tells="ended"`,
		`#1 SubOrchestrationInstanceCanceled instance="job-1" request reason="no need"`,
	}
	if !slices.Equal(sent, want) {
		t.Errorf("sent\n%s\nwant\n%s", strings.Join(sent, "\n"), strings.Join(want, "\n"))
	}
	if state := string(x.Batch().State); !strings.Contains(state, "nekorb deliaF 1-boj") {
		t.Errorf("state %s", state)
	}
	failures := func(x *reprise.EntityRun) (all []string) {
		for _, result := range x.Batch().Results {
			if result.Failure != nil {
				all = append(all, result.Failure.Message)
			}
		}
		return all
	}
	wantAll(t, failures(x), "the operation has no name", "begins with @", "is empty")
}

// wantAll checks that each text contains the wanted one.
func wantAll(t *testing.T, texts []string, want ...string) {
	t.Helper()
	if len(texts) != len(want) {
		t.Errorf("%q, want %q", texts, want)
		return
	}
	for i, text := range texts {
		if !strings.Contains(text, want[i]) {
			t.Errorf("%q, want %q", text, want[i])
		}
	}
}

func TestOrchestrationCannotFollow(t *testing.T) {
	child := reprise.NewOrchestrator[int, int]("child")
	ended := reprise.NewOperation[reprise.Outcome, reprise.None](reprise.NewEntity[int]("queue"), "ended")
	check := func(o *reprise.Orchestration, _ int) (any, error) {
		_, err := child.StartDetached(o, 1, reprise.TellEndTo(ended))
		_, err2 := child.Call(o, 1, reprise.TellEndTo(ended))
		if err == nil || err2 == nil {
			return "started", nil
		}
		return []string{err.Error(), err2.Error()}, nil
	}
	r := both(t, func() *reprise.Registry {
		r := with(check)()
		reprise.Bind(r, child, func(*reprise.Orchestration, int) (int, error) { return 0, nil })
		return r
	}, "test", "1")
	if got := output(t, r); strings.Count(got, "TellEndTo is only for StartDetached in an operation of an entity") != 2 {
		t.Errorf("output %s", got)
	}
}
