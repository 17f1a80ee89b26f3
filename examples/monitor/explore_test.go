//go:build long

package main

import (
	"testing"
	"time"

	"github.com/reprise-run/reprise/examples/internal/outside"
	"github.com/reprise-run/reprise/internal/testing/exploretest"
)

// The result is that of the finished job, and nobody must check a poll.
func TestExplore(t *testing.T) {
	exploretest.Run(t, func(x *exploretest.Trial) {
		bind(x.Registry, outside.World{})
		if out, ok := exploretest.Execute(x, Monitor, Watch{x.Serve(&jobs{enough: 2}), time.Second, time.Minute, 24 * time.Hour}); ok {
			x.Equal(out.Result, "42")
		}
		x.Equal(x.Named(Poll.Name()), "false")
	})
}
