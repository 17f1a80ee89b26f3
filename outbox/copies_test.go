//go:build long

package outbox

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/reprisetest"
)

// Two rows have one message ID, so the second has had no effect. A restore sends both again, with their old times.
func TestRowsWithOneMessageIDAreSentAgain(t *testing.T) {
	const day = 24 * time.Hour
	for name, want := range map[string]string{"the receipt of the first has ended": ">a.", "the run was restarted": ">."} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r, ctx := rig{T: t, c: reprisetest.Start(t, newRegistry()).Client()}, t.Context()
				_, err := client.Run(ctx, r.c, sentence, ">", client.WithID("s"))
				r.must(err)
				row, err := client.PrepareRaise(ctx, r.c.WithMessageID("m"), "s", word, "a")
				r.must(err)
				kept := []client.Receipt{{ID: "first", Sent: time.Now()}, {ID: "second", Sent: time.Now().Add(3 * day)}}
				for _, receipt := range kept {
					time.Sleep(time.Until(receipt.Sent)) // simulated
					r.must(r.c.Deliver(ctx, row, receipt))
				}
				if want == ">a." {
					time.Sleep(maxKeep - time.Hour) // simulated
					kept = kept[1:]
				} else {
					r.must(client.Raise(ctx, r.c, "s", word, "."))
					_, err = client.Attach(r.c, sentence, "s").Result(ctx)
					r.must(err)
					_, err = r.c.Restart(ctx, "s", client.AllowRepeats())
					r.must(err)
				}
				for _, receipt := range kept {
					r.must(r.c.Deliver(ctx, row, receipt))
				}
				r.must(client.Raise(ctx, r.c, "s", word, "."))
				if out, err := client.Attach(r.c, sentence, "s").Result(ctx); err != nil || out != want {
					t.Errorf("the run has read %q, want %q: %v", out, want, err)
				}
			})
		})
	}
}
