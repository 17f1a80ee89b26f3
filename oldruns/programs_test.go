package oldruns_test

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/oldruns"
)

// These programs are ported as the changelog says. Release 0.6 ran them before the port, and wrote the histories in
// testdata. There, a charge takes 20 seconds and ignores its context, and nobody binds the activity "absent".

var (
	program  = reprise.NewOrchestrator[reprise.None, string]("program")
	charge   = reprise.NewActivity[int, reprise.None]("charge")
	absent   = reprise.NewActivity[int, reprise.None]("absent")
	refund   = reprise.NewActivity[int, reprise.None]("refund")
	ownKey   = reprise.NewActivity[int, string]("own-key", reprise.Local())
	approved = reprise.NewEvent[bool]("approved")
)

var programs = map[string]func(*reprise.Orchestration) (string, error){
	"await-end":           func(o *reprise.Orchestration) (string, error) { return refundIfBegun(o, charge) },
	"await-end-not-begun": func(o *reprise.Orchestration) (string, error) { return refundIfBegun(o, absent) },
	"select":              func(o *reprise.Orchestration) (string, error) { return payIfApproved(o, 48*time.Hour) },
	"select-canceled":     func(o *reprise.Orchestration) (string, error) { return payIfApproved(o, time.Hour) },
	"saga-add": func(o *reprise.Orchestration) (_ string, err error) {
		var saga reprise.Saga
		defer saga.Compensate(o, &err)
		if _, err := charge.Call(o, 1); err != nil {
			return "", err
		}
		saga.OnFailure(o, "payment", func(o *reprise.Orchestration) error { return errorOf(refund.Call(o, 1)) })
		return "", errors.Join(o.Sleep(time.Hour), errors.New("sold out"))
	},
	"asks-for-rules": func(o *reprise.Orchestration) (string, error) {
		if oldruns.HasOldRules(o) {
			return "old", o.Sleep(time.Hour)
		}
		return "new", errorOf(charge.Call(o, 1))
	},

	// The others need no port. They depend on code that looks as if only older releases needed it.
	"start-and-send": func(o *reprise.Orchestration) (string, error) {
		other := reprise.NewOrchestrator[int, int]("other")
		return "sent", errors.Join(reprise.StartAndSend(o, other, 1, approved, true, reprise.ChildID("other")), o.Sleep(time.Hour))
	},
	"large-tags": func(o *reprise.Orchestration) (string, error) {
		err := o.SetTag("tenant", strings.Repeat("x", history.MaxMessageTagsBytes))
		return fmt.Sprint("refused: ", approved.Send(o, "other", true) != nil), errors.Join(err, o.Sleep(time.Hour))
	},
	"local-keys": func(o *reprise.Orchestration) (string, error) {
		first, err1 := ownKey.Call(o, 1)
		second, err2 := ownKey.Call(o, 2)
		_, err3 := charge.Call(o, 3)
		third, err4 := ownKey.Call(o, 4)
		return strings.Join([]string{first, second, third}, " "), errors.Join(err1, err2, err3, err4)
	},
}

func refundIfBegun(o *reprise.Orchestration, step reprise.Activity[int, reprise.None]) (string, error) {
	call := step.Start(o, 1)
	if err := o.Sleep(5 * time.Second); err != nil {
		return "", err
	}
	call.Cancel(o)
	oldruns.AwaitEnd(o, time.Minute, call)
	if _, err := call.Await(o); errors.Is(err, reprise.ErrNotBegun) {
		return "never began", nil
	}
	return "refunded", errorOf(refund.Call(o, 1))
}

// payIfApproved gets no approval. If its limit ends the wait, the program of 0.6 takes that for one.
func payIfApproved(o *reprise.Orchestration, limit time.Duration) (string, error) {
	first := -1
	err := o.Within(limit, func(o *reprise.Orchestration) (err error) {
		first, err = oldruns.Select(o, approved.Receive(o), o.Timer(24*time.Hour))
		return err
	})
	if err != nil || first == 1 {
		return "rejected", nil
	}
	return "paid", errorOf(charge.Call(o, 1))
}

func registryOf(name string, options ...reprise.RegistryOption) *reprise.Registry {
	r := reprise.NewRegistry(append(options, reprise.InheritTags("tenant"))...)
	reprise.Bind(r, program, func(o *reprise.Orchestration, _ reprise.None) (string, error) { return programs[name](o) })
	return r
}

func errorOf[T any](_ T, err error) error { return err }
