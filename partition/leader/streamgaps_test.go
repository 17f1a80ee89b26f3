package leader

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/partition"
)

// A Go worker may outlive a restore or a recovery. Then the state lacks items that were confirmed to its attempt.
func TestAnAttemptWhoseItemsAreGoneRunsAgain(t *testing.T) {
	next := []history.Payload{[]byte("c")}
	for name, c := range map[string]struct {
		items            []history.Payload
		returns, pending bool
	}{
		"it writes on":          {items: next},
		"it returns with items": {items: next, returns: true},
		"it returns with none":  {returns: true},
		"it waits for a token":  {returns: true, pending: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newStory(t)
				defer s.close()
				s.lead()
				id := s.startWriters("a", 1)[0]
				hear := func(verdicts []contract.WriteVerdict, err error) {
					s.heard("unwanted=%t %v", verdicts[0] == contract.WriteUnwanted, err)
				}
				s.leader.WriteStreams([]contract.Writes{{Attempt: id, Written: oneItem("s", 1)}}, hear)
				s.take()

				want := "unwanted=true"
				written := history.Written{Streams: []history.StreamWrite{{Stream: "s", First: 2, Items: c.items}}}
				if c.returns {
					want = "recorded\n"
					s.leader.Complete(contract.ActivityResult{Attempt: id, Written: written, Pending: c.pending}, func(err error) { s.heard("recorded %v", err) })
				} else {
					s.leader.WriteStreams([]contract.Writes{{Attempt: id, Written: written}}, hear)
				}
				if told := s.take(); !strings.Contains(told, want) || !strings.Contains(told, "dispatch a#0 fence=1.2 step number=1") {
					t.Errorf("got %s", told)
				}
				page, err := s.leader.ReadStream(t.Context(), api.StreamRequest{Instance: ref("a"), Stream: "s"})
				if err != nil || len(page.Items) > 0 || page.Ended {
					t.Errorf("a reader gets%s; %v", describePage(page), err)
				}
				if violations := s.check(t); violations != "" {
					t.Error(violations)
				}
			})
		})
	}
}

// An open writer has its room already, however many others there are.
func TestAnOpenWriterCanWaitForItsToken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStory(t)
		defer s.close()
		s.lead()
		var written history.Written
		for i := range history.MaxStreams {
			written.Streams = append(written.Streams, oneItem(fmt.Sprint("s", i), 1).Streams...)
		}
		var all []contract.Writes
		for _, id := range s.startWriters("a", partition.MaxOpenWriters/history.MaxStreams) {
			all = append(all, contract.Writes{Attempt: id, Written: written})
		}
		s.leader.WriteStreams(all, func([]contract.WriteVerdict, error) {})
		s.take()
		recorded := errors.New("no answer")
		s.leader.Complete(contract.ActivityResult{Attempt: all[0].Attempt, Written: written, Pending: true}, func(err error) { recorded = err })
		if s.take(); recorded != nil {
			t.Error(recorded)
		}
	})
}
