package leader

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
)

// A leader does not reach the node of an attempt, and refuses its token. If the next leader adopted that attempt, it would
// wait for a completion that nobody sends again.
func TestARefusedTokenStaysRefused(t *testing.T) {
	completes := func(s *story, token history.AttemptToken) error {
		return s.leader.CompleteByToken(s.t.Context(), api.CompleteRequest{Token: token})
	}
	beats := func(s *story, token history.AttemptToken) error {
		return s.leader.HeartbeatByToken(s.t.Context(), api.HeartbeatRequest{Token: token})
	}
	for name, c := range map[string]struct {
		ask                       func(*story, history.AttemptToken) error
		writes, early, sameLeader bool
	}{
		"a completion":              {ask: completes},
		"a heartbeat":               {ask: beats},
		"during the survey":         {ask: completes, early: true},
		"of an attempt that writes": {ask: completes, early: true, writes: true},
		"after the node was lost":   {ask: completes, sameLeader: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newStory(t)
				defer s.close()
				s.lead()
				id := s.startWriters("a", 1)[0]
				if c.writes {
					s.leader.WriteStreams([]contract.Writes{{Attempt: id, Written: oneItem("s", 1)}}, func([]contract.WriteVerdict, error) {})
					s.take()
				}
				survey := make(chan struct{})
				if c.sameLeader {
					s.leader.AttemptsLost("n1", []contract.AttemptID{id})
				} else {
					s.crash()
					if c.early {
						s.nodes.hold = survey
					}
					s.lead()
				}
				s.take()
				answer := make(chan error)
				go func() { answer <- c.ask(s, tokenOf(id)) }()
				s.take()
				close(survey)
				if err := <-answer; !errors.Is(err, api.ErrStale) {
					t.Fatalf("the token got %v", err)
				}
				s.take()

				s.crash()
				s.nodes.survey = []contract.AttemptID{id}
				s.lead()
				s.leader.Complete(contract.ActivityResult{Attempt: id, Pending: true}, func(err error) { s.heard("pending: %v", err) })
				if told := s.take(); !strings.Contains(told, "pending: "+api.ErrStale.Error()) || !strings.Contains(told, "dispatch a#0") {
					t.Errorf("the attempt was not replaced:\n%s", told)
				}
				if violations := s.check(t); violations != "" {
					t.Error(violations)
				}
			})
		})
	}
}

// The leader has adopted the older of two attempts. Its failure must not bring the newer one back.
func TestARefusedTokenOutlastsAnOlderAttempt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStory(t)
		defer s.close()
		s.lead()
		if _, err := s.leader.Start(t.Context(), api.StartRequest{Instance: ref("a"), Name: "with:attempts-2", Execution: "x"}); err != nil {
			t.Fatal(err)
		}
		s.take()
		older := s.nodes.given[0].Attempt
		s.leader.AttemptsLost("n1", []contract.AttemptID{older})
		s.take()
		newer := s.nodes.given[1].Attempt
		leadWith := func(found contract.AttemptID) {
			s.crash()
			s.nodes.survey = []contract.AttemptID{found}
			s.lead()
			s.take()
		}

		leadWith(older)
		if err := s.leader.CompleteByToken(t.Context(), api.CompleteRequest{Token: tokenOf(newer)}); !errors.Is(err, api.ErrStale) {
			t.Fatalf("the token got %v", err)
		}
		s.leader.Complete(contract.ActivityResult{Attempt: older, Failure: &history.Failure{Type: "error"}}, func(error) {})
		s.take()

		leadWith(newer)
		s.leader.Complete(contract.ActivityResult{Attempt: newer, Pending: true}, func(err error) { s.heard("pending: %v", err) })
		if told := s.take(); !strings.Contains(told, "pending: "+api.ErrStale.Error()) {
			t.Errorf("the attempt was adopted:\n%s", told)
		}
	})
}

func tokenOf(id contract.AttemptID) history.AttemptToken {
	return history.AttemptToken{Hub: id.Hub, Instance: id.Instance, Execution: id.Execution, TaskID: id.TaskID, Fence: id.Fence}
}
