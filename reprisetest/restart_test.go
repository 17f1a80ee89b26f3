//go:build long

package reprisetest_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
)

func wantRestartPreview(t *testing.T, c *client.Client, want string) {
	t.Helper()
	p, err := c.Preview(t.Context(), "trip", client.Change{Action: history.Restart, Undone: history.Undone("").AllowRepeats()})
	if err != nil || !strings.Contains(fmt.Sprint(p.Consequences), want) {
		t.Errorf("the dry run lacks %q: %q, %v", want, p.Consequences, err)
	}
}

func TestRestartFreesMessageIDsAndShowsUntakenEvents(t *testing.T) {
	r, _ := marina(newRules, func(o *reprise.Orchestration, _ int) error {
		return errors.Join(o.Sleep(time.Minute), errors.New("sunk"))
	})
	bothWays(t, func(t *testing.T, start starter) {
		c, ctx := start(t, r).Client(), t.Context()
		raise := func(id string) error { return client.Raise(ctx, c.WithMessageID(id), "trip", basketItem, "oar") }
		_, err := client.Run(ctx, c, boatTrip, 0, client.WithID("trip"))
		if err := errors.Join(err, raise("old")); err != nil {
			t.Fatal(err)
		}
		stepsAtEnd(t, c)
		wantRestartPreview(t, c, "their old message IDs")
		_, err = c.Restart(ctx, "trip", client.AllowRepeats())
		if err := errors.Join(err, raise("old"), raise("old"), raise("new")); err != nil {
			t.Fatal(err)
		}
		stepsAtEnd(t, c)
		if in, err := c.Status(ctx, "trip"); err != nil || len(in.Untaken) != 3 || in.Untaken[1].Replaced || !in.Untaken[2].Replaced {
			t.Errorf("untaken are %v; %v", in.Untaken, err)
		}
	})
}

func TestRestartPreviewNamesAtMostOnceSteps(t *testing.T) {
	once := reprise.AtMostOnce()
	r, _ := marina(newRules, func(o *reprise.Orchestration, depth int) error {
		if depth > 0 {
			_, err := reprise.WithTimeout(o, time.Second, hailBoat.Start(o, 1, once))
			return err
		}
		_, plain := rentBoat.Call(o, 1)
		_, refused := rentBoat.Call(o, 0, once)
		_, done := returnBoat.Call(o, 1, once)
		_, unknown := boatTrip.Call(o, 1, reprise.ChildID("leg"))
		return errors.Join(plain, refused, done, unknown)
	})
	bothWays(t, func(t *testing.T, start starter) {
		c := start(t, r).Client()
		if sail(t, c, 0) == nil {
			t.Fatal("it has not failed")
		}
		wantRestartPreview(t, c, `their effect: "boat.return", "boat.hail".`)
		if _, err := c.Purge(t.Context(), "leg"); err != nil {
			t.Fatal(err)
		}
		wantRestartPreview(t, c, `their effect: "boat.return". The preview could not read`)
	})
}
