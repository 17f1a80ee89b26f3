//go:build long

package main

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/examples/internal/outside"
	"github.com/reprise-run/reprise/internal/testing/exploretest"
)

// Each item is in one mail, and a run that fails does not block the next batch.
func TestExplore(t *testing.T) {
	exploretest.Run(t, func(x *exploretest.Trial) {
		bind(x.Registry, outside.World{URL: x.World()})
		x.Start()
		for i := range size + 1 {
			x.Must(notify(x.Context(), x.Client, "ada", fmt.Sprint("item ", i)))
		}
		time.Sleep(12 * time.Hour)
		_, exists, err := client.ReadEntity(x.Context(), x.Client, Inbox.Key("ada"))
		x.Must(err)
		x.Equal(exists, "false")
		for i := range size + 1 {
			if n := strings.Count(fmt.Sprint(x.Effects()), fmt.Sprint("item ", i)); n > 0 || !x.Disturbed() {
				x.Equal(n, "1")
			}
		}
	})
}
