//go:build long

package nodetest

import (
	"context"
	"errors"
	"slices"
	"testing"

	"google.golang.org/protobuf/types/known/structpb"

	"github.com/reprise-run/reprise"
)

func TestUndoGetsTheInputAsItWasAtTheStep(t *testing.T) {
	_, encrypted := keyFiles(t)
	for _, codec := range []reprise.Codec{reprise.JSON, encrypted, struct{ reprise.Codec }{reprise.JSON}} {
		bubble(t, func(t *testing.T, w *testCluster) {
			var book ledger
			bank := reprise.NewActivity[*structpb.Struct, int]("bank")
			w.options = []reprise.RegistryOption{reprise.WithCodec(codec)}
			w.bind = func(r *reprise.Registry, _ string) {
				reprise.Bind(r, bank, func(_ context.Context, bill *structpb.Struct) (int, error) {
					book.write("%v", bill.AsMap()["due"])
					return 0, nil
				})
				reprise.Bind(r, reprise.NewOrchestrator[reprise.None, int]("bill"), func(o *reprise.Orchestration, _ reprise.None) (_ int, err error) {
					var saga reprise.Saga
					defer saga.Compensate(o, &err)
					due := &structpb.Value_NumberValue{NumberValue: 100}
					_, err = reprise.Step(o, &saga, bank, bank, &structpb.Struct{Fields: map[string]*structpb.Value{"due": {Kind: due}}}).Await(o)
					due.NumberValue = 0
					return 0, errors.Join(err, errors.New("sold out"))
				})
			}
			a := w.start("a", 1)
			w.ready()
			if w.end("a", w.launch(a, startOf("bill", "x", nil))); !slices.Equal(book.read(), []string{"100", "100"}) {
				t.Errorf("with %T, the bank has charged and refunded %q", codec, book.read())
			}
		})
	}
}
