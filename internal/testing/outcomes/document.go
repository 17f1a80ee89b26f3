//go:build long

package outcomes

import (
	"bytes"
	"context"
	"encoding/json"
	"math/rand/v2"
	"slices"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/internal/decision"
)

const (
	documentBytes    = 2_000_000
	documentsPerTurn = decision.TurnBytes / documentBytes
)

var (
	// The input of these is a call, and then the document. It is raw, because so much JSON is slow.
	actBulky    = reprise.NewActivity[reprise.Raw, receipt]("act.bulky")
	refundBulky = reprise.NewActivity[reprise.Raw, none]("refund.bulky")

	document = func() []byte {
		text := make([]byte, documentBytes)
		_, _ = rand.NewChaCha8([32]byte{}).Read(text) // never fails
		return text
	}()
)

// fullTurn returns a block whose turn is full just before the step next. The others run beside it.
func fullTurn(before []Step, next Step, after ...Step) Step {
	next.With = append(slices.Clone(next.With), Bulky)
	filling := slices.Repeat([]Step{{Do: Charge, With: features{NoUndo, Bulky}}}, documentsPerTurn)
	return Step{Do: Parallel, Steps: slices.Concat(before, filling, []Step{next}, after)}
}

func (f frame) bulkyActivity(o *reprise.Orchestration, s Step, in call) (receipt, error) {
	head, err := json.Marshal(in)
	if err != nil {
		return "", err
	}
	return callActivity(o, f, s, actBulky, refundBulky, reprise.Raw(append(head, document...)))
}

// withDocument lets an activity take a bulky input. If the document has changed, it fails with an error that no rule allows.
func withDocument[Out any](activity func(context.Context, call) (Out, error)) func(context.Context, reprise.Raw) (Out, error) {
	return func(ctx context.Context, raw reprise.Raw) (out Out, _ error) {
		var in call
		if err := json.Unmarshal(bytes.TrimSuffix(raw, document), &in); err != nil {
			return out, err
		}
		return activity(ctx, in)
	}
}
