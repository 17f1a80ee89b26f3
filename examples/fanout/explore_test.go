//go:build long

package main

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/reprise-run/reprise/examples/internal/outside"
	"github.com/reprise-run/reprise/internal/testing/exploretest"
)

// Each file is counted once, or listed with an error of its own.
func TestExplore(t *testing.T) {
	exploretest.Run(t, func(x *exploretest.Trial) {
		bind(x.Registry, outside.World{})
		site := x.Serve(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, "two words") }))
		total, ok := exploretest.Execute(x, CountAll, []string{site + "/a", site + "/b"})
		if ok {
			x.Equal(total.Words+2*len(total.Failed), "4")
		}
		if len(total.Failed) > 0 && (!x.Disturbed() || strings.Contains(fmt.Sprint(total.Failed), "canceled")) {
			x.Errorf("completed with %v", total.Failed)
		}
		x.Equal(x.Named(Count.Name()), "false")
	})
}
