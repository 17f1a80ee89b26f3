//go:build long

package console_test

import (
	"net/http"
	"regexp"
	"sync/atomic"
	"testing"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
)

var flagName = regexp.MustCompile(`\s--[a-z-]+`)

func (s *site) namesNoFlag(view string) {
	s.t.Helper()
	if flag := flagName.FindString(s.ask(view, nil).Body.String()); flag != "" {
		s.t.Errorf("%s names the flag%s", view, flag)
	}
}

func TestRewindOffersChoicesForUndoneSteps(t *testing.T) {
	withSite(t, func(s *site) {
		s.start("a", `"saga"`)
		s.start("b", `"fail"`)
		for _, text := range []string{`id="refusal"`, "undone=redo", "undone=keep"} {
			s.dialog("id=a&action=rewind", text)
		}
		s.namesNoFlag("act?hub=shop&id=a&action=rewind")
		s.confirm(s.dialog("id=a&action=rewind&undone=redo", "with new idempotency keys"), "write (before the rewind) @board@2")
		s.confirm(s.dialog("action=rewind&status=failed", "undone steps in 1 of them. The rewind is refused for 1"), "1 done")
		s.expect(s.ask("jobs?hub=shop", nil), http.StatusOK, "a</a> was refused. The undone steps must be redone or kept.")
		s.namesNoFlag("jobs?hub=shop")
		s.expect(s.ask("jobs?hub=shop", nil), http.StatusOK, `status failed">Failed`)
		s.confirm(s.dialog("action=rewind&status=failed&undone=redo", "refused for 0"), "2 done")
	})
}

func TestRewindOffersRepeats(t *testing.T) {
	withSite(t, func(s *site) {
		s.start("a", `"unknown"`)
		s.namesNoFlag("act?hub=shop&id=a&action=rewind&undone=redo")
		s.dialog("id=a&action=rewind&undone=redo", "undone=redo%2Brepeats")
		s.confirm(s.dialog("id=a&action=rewind&undone=redo%2Brepeats", "Repeats are allowed"), "before the rewind")
	})
}

func TestBulkRewindOffersRepeats(t *testing.T) {
	withSite(t, func(s *site) {
		s.start("a", `"unknown"`)
		for _, text := range []string{`id="refusal"`, "Nothing would change", "1 of them would be refused", "undone=redo%2Brepeats"} {
			s.dialog("action=rewind&status=failed&undone=redo", text)
		}
		s.confirm(s.dialog("action=rewind&status=failed&undone=redo%2Brepeats", "Repeats are allowed"), "1 done")
	})
}

func TestRestartAndForkHaveTheDialogOfARewind(t *testing.T) {
	withSite(t, func(s *site) {
		s.start("a", `"unknown"`)
		for _, text := range []string{`id="refusal"`, "would act again", "Restart and allow repeats"} {
			s.dialog("id=a&action=restart", text)
		}
		s.namesNoFlag("act?hub=shop&id=a&action=restart")
		s.dialog("id=a&action=fork", "Fork from here")
		s.dialog("status=failed&action=fork", `name="from"`)
		s.dialog("status=completed&action=rewind", `name="from"`)
		s.expect(s.ask("act?hub=shop&id=a&action=rewind&from=1&from-last=x", nil), http.StatusBadRequest, "two points")
		s.confirm(s.dialog("id=a&action=restart&undone=%2Brepeats", "Repeats are allowed"), "Failed")
	})
}

func TestAForkNamesItsOriginal(t *testing.T) {
	withPayouts(t, func(s *site, _ *atomic.Int32) {
		for _, ids := range [][2]history.InstanceID{{"a", "copy"}, {"copy", "copy-of-copy"}} {
			_, err := s.client.ForkWith(s.t.Context(), ids[0], 0, client.ForkOptions{ID: ids[1], Guard: &history.Guard{From: "price"}, Undone: history.Undone("").AllowRepeats()})
			s.must(err)
			_, err = s.client.Wait(s.t.Context(), ids[1])
			s.must(err)
			s.expect(s.ask("instance?hub=shop&id="+string(ids[1]), nil), http.StatusOK, `Fork of <a href="./instance?hub=shop&id=`+string(ids[0])+`">`)
		}
		s.lacks(payout, "Fork of")
	})
}
