//go:build long

package e2e

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
)

// usePayloadTwice ends an instance with its input as its output. It reports [client.ErrRefused] if the cluster has
// stored the output again.
func usePayloadTwice(ctx context.Context, api *client.Client) error {
	api = api.InTaskHub("payloads")
	before, err := api.TaskHub(ctx)
	if err != nil {
		return err
	}
	payload := history.Payload(noise(1)[:100_000])
	id, err := api.Start(ctx, "nobody-binds-this", payload)
	if err != nil {
		return err
	}
	if err := api.Terminate(ctx, id, payload); err != nil {
		return err
	}
	in, err := api.Wait(ctx, id)
	if err != nil {
		return err
	}
	if !bytes.Equal(in.Input, payload) || !bytes.Equal(in.Output, payload) {
		return errors.New("the input or the output has changed")
	}
	after, err := api.TaskHub(ctx)
	// The event that terminates has a copy in any case.
	if stored := after.Bytes - before.Bytes; err == nil && stored >= 3*int64(len(payload)) {
		err = fmt.Errorf("%w: the instance has stored %d bytes", client.ErrRefused, stored)
	}
	return err
}
