//go:build long

package reprisetest_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/encryption"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/envelope"
	"github.com/reprise-run/reprise/reprisetest"
)

func TestReaderWithTheKeySeesErrorTexts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		codec, err := encryption.FromText("encrypt " + envelope.NewKey())
		wantKinds(t, err, nil)
		r := reprise.NewRegistry(reprise.WithCodec(codec))
		debit, collect := reprise.NewActivity[int, int]("debit"), reprise.NewOrchestrator[bool, int]("collect")
		reprise.Bind(r, debit, func(context.Context, int) (int, error) { return 0, errors.New("the bank of retrying is down") })
		reprise.Bind(r, collect, func(o *reprise.Orchestration, fails bool) (int, error) {
			if fails {
				return 0, errors.New("the bank of failed is down")
			}
			return debit.Call(o, 1, reprise.Retry(100, 10*time.Second))
		})
		ctx, c := t.Context(), reprisetest.Start(t, r, reprisetest.Nodes(3)).Client()
		runs := map[history.InstanceID]bool{"failed": true, "retrying": false}
		for id, fails := range runs {
			_, err := client.Run(ctx, c, collect, fails, client.WithID(id))
			wantKinds(t, err, nil)
		}
		time.Sleep(6 * time.Minute) // simulated; until the activity counts as failing

		for reader, sees := range map[*client.Client]bool{c: false, c.Decrypted(): true} {
			o, noOverview := reader.Overview(ctx)
			in, noStatus := reader.Status(ctx, "retrying")
			wantKinds(t, errors.Join(noOverview, noStatus), nil)
			check := func(id history.InstanceID, what string, shown any) {
				if text := fmt.Sprint(shown); strings.Contains(text, "the bank of "+string(id)) != sees || strings.Contains(text, history.EncryptedText) == sees {
					t.Errorf("%s of %s, with the key %t: %s", what, id, sees, text)
				}
			}
			check("retrying", "status", in.Waiting)
			for id := range runs {
				answer, err := reader.Why(ctx, id)
				wantKinds(t, err, nil)
				check(id, "why", answer.Sentences)
				check(id, "now", o.Troubles)
			}
		}
	})
}
