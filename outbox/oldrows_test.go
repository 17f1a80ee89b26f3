//go:build long

package outbox

import (
	"encoding/hex"
	"testing"
	"time"

	"github.com/reprise-run/reprise/client"
)

// addStored writes a row for the instance "a" as release 0.6 does, which sets some of them 50 seconds ahead.
func (r rig) addStored(operation, message string) {
	r.Helper()
	bytes, err := hex.DecodeString(message)
	r.must(err)
	now := r.box.now()
	_, err = r.box.exec(r.Context(), `INSERT INTO {rows} (receipt, created, operation, task_hub, instance, name, message, due)
		VALUES ('STORED', $1, $2, 'default', 'a', 'echo', $3, $4)`, now.UnixMilli(), operation, bytes, now.Add(50*time.Second).UnixMilli())
	r.must(err)
}

// Release 0.6 has prepared these starts of echo with the input "new". A completed run of another orchestrator has the ID.
func TestStoredStartsKeepTheirOptions(t *testing.T) {
	for _, c := range []struct {
		options, want string
		refused       bool
		message       string
	}{
		{"UseExisting()", "old", false,
			"0a016112046563686f22070a05226e657722320d10028ab5180700060701030405520c08dfb2f0d90610bf83feac03"},
		{"UseExisting(), ReplaceExisting(Completed)", "new", false,
			"0a016112046563686f22070a05226e65772232100a010110028ab5180700060701030405520c08dfb2f0d90610e9d78bad03"},
		{"WithReuse(RefuseAny())", "old", true,
			"0a016112046563686f22070a05226e6577223200520c08dfb2f0d90610d8f88bad03"},
		{"WithReuse(ReplaceAny())", "new", false,
			"0a016112046563686f22070a05226e65772232090a0700060701030405520c08dfb2f0d90610f28d8cad03"},
		{"WithReuse(ReplaceIn(Completed))", "new", false,
			"0a016112046563686f22070a05226e65772232030a0101520c08dfb2f0d90610e6c38cad03"},
		{"WithReuse(KeepIn())", "old", false,
			"0a016112046563686f22070a05226e657722320b0a07000607010304051001520c08dfb2f0d90610ded68cad03"},
		{"WithReuse(KeepIn(Completed))", "old", false,
			"0a016112046563686f22070a05226e65772232050a01011001520c08dfb2f0d90610c4818dad03"},
		{"StartOnce", "old", true,
			"0a016112046563686f22070a05226e657722320f10d186038ab5180700060701030405520c08dfb2f0d90610a4978dad03"},
	} {
		t.Run(c.options, func(t *testing.T) {
			r, ctx := newRig(t, SQLite), t.Context()
			h, err := client.RunAndRaise(ctx, r.c, waiter, "", word, "old", client.WithID("a"))
			r.must(err)
			_, err = h.Result(ctx)
			r.must(err)
			r.addStored("start", c.message)
			r.tryDue()
			r.drained()
			if c.refused {
				r.refused(`"a"`)
			} else {
				r.refused()
			}
			if in, err := r.c.Wait(ctx, "a"); err != nil || string(in.Output) != `"`+c.want+`"` {
				t.Errorf("the ID has the result %s, %v; want %q", in.Output, err, c.want)
			}
		})
	}
}

// Release 0.6 has prepared this RunAndRaise of echo with UseExisting. An open run of another orchestrator gets its event.
func TestStoredSendKeepsItsOptions(t *testing.T) {
	onDatabases(t, func(r rig) {
		h, err := client.Run(r.Context(), r.c, waiter, "", client.WithID("a"))
		r.must(err)
		r.addStored("send", "0a2f0a016112046563686f22070a05226e657722320d10028ab5180700060701030405520c08dfb2f0d90610a0be8dad03300112120a01611204776f72641a070a05226f6c6422")
		r.tryDue()
		r.drained()
		r.refused()
		if out, err := h.Result(r.Context()); err != nil || out != "old" {
			r.Errorf("the result is %q, %v", out, err)
		}
	})
}
