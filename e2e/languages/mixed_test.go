//go:build long

package languages

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"testing"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/encryption"
	"github.com/reprise-run/reprise/history"
)

// TestMixedLanguages lets each language call an activity, a child and an entity of each, with encrypted values and errors.
func TestMixedLanguages(t *testing.T) {
	const hub = "mixed"
	w, key := newWorld(t), filepath.Join(t.TempDir(), "payload.key")
	succeed(t, command(t, ".", binary(t), "payload-key", "create", key))
	codec, err := encryption.FromFile(key)
	check(t, err)
	r := reprise.NewRegistry(reprise.WithCodec(codec))
	bindMixed(r)
	c := w.dial(t, hub, client.WithCodec(codec))
	serveGo(t, c, r, inGo)
	w.serveGuest(t, node(t, "typescript", "test/table/mixed.ts"), hub, "REPRISE_PAYLOAD_KEY="+key)
	w.serveGuest(t, python(t, "python/tests", "-m", "table.mixed"), hub, "REPRISE_PAYLOAD_KEY="+key)
	eventually(t, "three workers", func() bool {
		workers, err := c.Workers(t.Context())
		return err == nil && len(workers) == len(allLanguages)
	})

	secret := regexp.MustCompile(`Zoë|too much|the limit`)
	for _, caller := range allLanguages {
		for _, callee := range allLanguages {
			t.Run(caller+" calls "+callee, func(t *testing.T) {
				ctx, cancel := context.WithTimeout(t.Context(), patience)
				defer cancel()
				run, err := client.Run(ctx, c, reprise.NewOrchestrator[string, []string](caller+".caller"), callee)
				check(t, err)
				got, err := run.Result(ctx)
				check(t, err)
				paid, refused := callee+" took 7 from "+payer, "the limit is 100"
				if want := []string{paid, paid, paid, refused, refused, refused}; !slices.Equal(got, want) {
					t.Errorf("got %q, want %q", got, want)
				}
				for e, err := range run.History(ctx) {
					if check(t, err); secret.MatchString(history.Describe(e)) {
						t.Errorf("this is not encrypted: %s", history.Describe(e))
					}
				}
			})
		}
	}
}

// payer has characters that the encoders of JSON treat differently.
const payer = "Zoë <&>"

type payment struct {
	Payer string `json:"payer"`
	Cents int    `json:"cents"`
}

type overLimitError struct {
	Limit int `json:"limit"`
}

func (*overLimitError) Error() string     { return "that is too much" }
func (*overLimitError) ErrorCode() string { return "over-limit" }

// mixedSteps are those that one language binds.
type mixedSteps struct {
	till      reprise.Entity[int]
	activity  reprise.Activity[payment, string]
	child     reprise.Orchestrator[payment, string]
	operation reprise.Operation[int, payment, string]
}

func stepsOf(language string) mixedSteps {
	till := reprise.NewEntity[int](language + ".till")
	return mixedSteps{
		till:      till,
		activity:  reprise.NewActivity[payment, string](language + ".activity"),
		child:     reprise.NewOrchestrator[payment, string](language + ".child"),
		operation: reprise.NewOperation[payment, string](till, "pay"),
	}
}

func bindMixed(r *reprise.Registry) {
	pay := func(p payment) (string, error) {
		if p.Cents > 100 {
			return "", &overLimitError{Limit: 100}
		}
		return fmt.Sprintf("go took %d from %s", p.Cents, p.Payer), nil
	}
	own := stepsOf(inGo)
	reprise.Bind(r, own.activity, func(_ context.Context, p payment) (string, error) { return pay(p) })
	reprise.Bind(r, own.child, func(o orchestration, p payment) (string, error) { return own.activity.Call(o, p) })
	reprise.Bind(r, own.operation, func(_ *reprise.EntityContext, _ *int, p payment) (string, error) { return pay(p) })
	reprise.Bind(r, reprise.NewOrchestrator[string, []string]("go.caller"), func(o orchestration, language string) (answers []string, failure error) {
		note := func(answer string, err error) {
			if over, ok := errors.AsType[*overLimitError](err); ok {
				answer, err = fmt.Sprint("the limit is ", over.Limit), nil
			}
			answers, failure = append(answers, answer), errors.Join(failure, err)
		}
		steps := stepsOf(language)
		for _, p := range []payment{{payer, 7}, {payer, 101}} {
			note(steps.activity.Call(o, p))
			note(steps.child.Call(o, p))
			note(steps.operation.Call(o, steps.till.Key("a"), p))
		}
		return answers, failure
	})
}
