//go:build long

package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/examples/internal/exampletest"
	"github.com/reprise-run/reprise/examples/internal/outside"
	"github.com/reprise-run/reprise/internal/testing/dose"
	"github.com/reprise-run/reprise/reprisetest"
)

func TestMain(m *testing.M) { exampletest.Main(m, bind) }

// The leader of an inbox dies while several senders fill it. Each item is in exactly one mail.
func TestEachItemIsInOneRunAlthoughANodeDies(t *testing.T) {
	dose.ProofOnly(t, "starts three nodes")
	var world outside.Service
	c := exampletest.Start(t, exampletest.Serve(t, &world))
	ctx := exampletest.Context(t)
	const senders, each = 4, 22
	var want []string
	var wg sync.WaitGroup
	half := make(chan struct{}, senders)
	for sender := range senders {
		for i := range each {
			want = append(want, fmt.Sprintf("%d-%02d", sender, i))
		}
		items := want[len(want)-each:]
		wg.Go(func() {
			for i, item := range items {
				if err := notify(ctx, c.Client, "ada", item); err != nil {
					t.Error(err)
				}
				if i == each/2 {
					half <- struct{}{}
				}
			}
		})
	}
	<-half
	c.KillLeader(Inbox.Key("ada").ID())
	wg.Wait()
	err := drain(ctx, c.Client, "ada")

	var got []string
	for _, effect := range world.Effects() {
		var items []string
		if err := json.Unmarshal([]byte(strings.TrimPrefix(effect, "/mails/ada ")), &items); err != nil || len(items) == 0 || len(items) > size {
			t.Errorf("the mail %q: %v", effect, err)
		}
		got = append(got, items...)
	}
	slices.Sort(got)
	exampletest.Equal(t, got, want, err)
}

// Time is simulated here. A mail takes ten seconds.
func TestWhenABatchGoes(t *testing.T) {
	for name, c := range map[string]struct {
		items   string // one letter each
		pause   time.Duration
		want    []string
		refused string
	}{
		"after a quiet time": {"abc", 600 * time.Millisecond, []string{"abc at 2.2s"}, ""},
		"never quiet":        {"abcde", 900 * time.Millisecond, []string{"abcd at 3s", "e at 13s"}, ""},
		"full":               {"abcdefghijkl", 0, []string{"abcde at 0s", "fghij at 10s"}, "kl"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var began time.Time
				var got []string
				r := reprise.NewRegistry()
				bindInbox(r, func(_ context.Context, d Digest) error {
					got = append(got, fmt.Sprintf("%s at %v", strings.Join(d.Items, ""), time.Since(began).Round(100*time.Millisecond)))
					time.Sleep(10 * time.Second) // simulated work
					return nil
				})
				inbox := reprisetest.Start(t, r).Client()
				began = time.Now()
				refused := ""
				for _, item := range strings.Split(c.items, "") {
					if _, err := client.CallEntity(t.Context(), inbox, Inbox.Key("ada"), Add, item); errors.Is(err, ErrBatchFull) {
						refused += item
					} else if err != nil {
						t.Fatal(err)
					}
					time.Sleep(c.pause) // the pace of the sender
				}
				err := drain(t.Context(), inbox, "ada")
				exampletest.Equal(t, got, c.want, err)
				exampletest.Equal(t, refused, c.refused, nil)
			})
		})
	}
}
