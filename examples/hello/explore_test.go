//go:build long

package main

import (
	"context"
	"errors"
	"testing"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/internal/testing/exploretest"
)

// The key that the activity gives to the bank charges once.
func TestExplore(t *testing.T) {
	exploretest.Run(t, func(x *exploretest.Trial) {
		reprise.Bind(x.Registry, Fulfil, fulfil)
		reprise.Bind(x.Registry, Charge, func(ctx context.Context, item string) (string, error) {
			key, err := charge(ctx, item)
			return key, errors.Join(err, x.Do(ctx, key, item))
		})
		_, ok := exploretest.Execute(x, Fulfil, "lamp")
		x.Sequence(ok, "lamp")
	})
}
