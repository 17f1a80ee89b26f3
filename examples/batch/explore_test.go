//go:build long

package main

import (
	"slices"
	"testing"

	"github.com/reprise-run/reprise/examples/internal/outside"
	"github.com/reprise-run/reprise/internal/testing/exploretest"
)

// No document is indexed twice, and a run that completes has done or failed each.
func TestExplore(t *testing.T) {
	exploretest.Run(t, func(x *exploretest.Trial) {
		bind(x.Registry, outside.World{URL: x.World()})
		report, ok := exploretest.Execute(x, Reindex, "acme")
		effects := slices.Sorted(slices.Values(x.Effects()))
		indexed := int64(len(effects))
		if int64(len(slices.Compact(effects))) != indexed {
			x.Errorf("a document was indexed twice: %q", x.Effects())
		}
		if ok && (report.Done+report.Failed != documents || indexed < report.Done || report.Failed > 1 && !x.Disturbed()) {
			x.Errorf("%d documents were indexed, and the report is %+v", indexed, report)
		}
	})
}
