//go:build long

package main

import (
	"testing"

	"github.com/reprise-run/reprise/examples/internal/outside"
	"github.com/reprise-run/reprise/internal/testing/exploretest"
)

// The mail is sent once if the job completes, and never twice.
func TestExplore(t *testing.T) {
	exploretest.Run(t, func(x *exploretest.Trial) {
		bind(x.Registry, outside.World{URL: x.World()})
		_, ok := exploretest.Execute(x, SendMail.Job(), Mail{"ada", "Welcome!"})
		x.Sequence(ok, "/mails")
	})
}
