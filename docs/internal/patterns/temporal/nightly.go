//go:build long

package temporal

import (
	"context"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
)

// Period has the rows after From, up to Until. Both are in Unix seconds.
type Period struct{ From, Until int64 }

var (
	Export     = reprise.NewOrchestrator[int64, int64]("export")
	LastExport = reprise.NewActivity[reprise.None, int64]("export.last", reprise.NoEffect())
	ExportRows = reprise.NewActivity[Period, reprise.None]("export.rows")
)

// scheduleExport exports the rows that are new since the last successful run. The activity LastExport does what
// Temporal's GetLastCompletionResult does; retention keeps that last result.
//
// After a failed run, the next one begins at the same row, so the export must accept a row twice.
func scheduleExport(r *reprise.Registry) {
	reprise.Schedule(r, "nightly", Export, 0, reprise.Cron("0 2 * * *"), reprise.InputTemplate("{{.Time.Unix}}"))
	reprise.Bind(r, LastExport, func(ctx context.Context, _ reprise.None) (int64, error) {
		from, _, err := client.LastResult(ctx, client.From(ctx), "nightly", Export) // 0 at first
		return from, err
	})
	reprise.Bind(r, Export, func(o *reprise.Orchestration, until int64) (int64, error) {
		from, err := LastExport.Call(o, reprise.None{})
		if err == nil && from < until { // otherwise a later time has run first
			_, err = ExportRows.Call(o, Period{from, until})
		}
		return until, err
	})
}
