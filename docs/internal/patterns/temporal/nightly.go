//go:build long

package temporal

import (
	"context"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
)

var (
	Export     = reprise.NewOrchestrator[reprise.None, int]("export")
	LastRow    = reprise.NewActivity[reprise.None, int]("export.last-row", reprise.NoEffect())
	ExportRows = reprise.NewActivity[int, int]("export.rows")
)

func scheduleExport(r *reprise.Registry) {
	reprise.Schedule(r, "nightly", Export, reprise.None{}, reprise.Cron("0 2 * * *"))
	reprise.Bind(r, LastRow, func(ctx context.Context, _ reprise.None) (int, error) {
		row, _, err := client.LastResult(ctx, client.From(ctx), "nightly", Export) // 0 at first
		return row, err
	})
	reprise.Bind(r, Export, func(o *reprise.Orchestration, none reprise.None) (int, error) {
		row, err := LastRow.Call(o, none)
		if err != nil {
			return 0, err
		}
		return ExportRows.Call(o, row)
	})
}
