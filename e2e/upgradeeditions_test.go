//go:build long

package e2e

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
)

var editionTeller = reprise.NewOrchestrator[reprise.None, int]("e2e.edition-teller").Edition(2)

func bindEditionTeller(r *reprise.Registry) {
	reprise.Bind(r, editionTeller, func(o *reprise.Orchestration, _ reprise.None) (int, error) { return o.Edition(), nil })
}

// startEditionTeller starts a run of edition 2. It returns [client.ErrRefused] if that waits for the format level.
func startEditionTeller(ctx context.Context, api *client.Client) (history.InstanceID, error) {
	id, err := api.Start(ctx, editionTeller.Name(), nil)
	if err != nil {
		return id, err
	}
	for ; ; time.Sleep(10 * time.Millisecond) { // no call waits until an instance is parked
		in, err := api.Status(ctx, id)
		if err != nil || in.Status == history.Completed {
			return id, err
		}
		if strings.Contains(in.Parked, "edition 2 needs a newer format level") {
			return id, fmt.Errorf("%w: %s", client.ErrRefused, in.Parked)
		}
	}
}

func useEdition(ctx context.Context, api *client.Client) error {
	_, err := startEditionTeller(ctx, api)
	return err
}

// startEditionTellers starts runs that must wait for the level, whichever release leads their partition. The function
// that it returns checks that they have then run by themselves.
func startEditionTellers(ctx context.Context, t *testing.T, api *client.Client, level int) (check func()) {
	var ids []history.InstanceID
	for range 16 { // in several partitions
		id, err := startEditionTeller(ctx, api)
		if errors.Is(err, client.ErrRefused) != (level < history.EditionLevel) {
			t.Fatalf("edition 2 at format level %d: %v", level, err)
		}
		ids = append(ids, id)
	}
	return func() {
		for _, id := range ids {
			if edition, err := client.Attach(api, editionTeller, id).Result(ctx); edition != 2 || err != nil {
				t.Errorf("%s has run in edition %d: %v", id, edition, err)
			}
		}
	}
}
