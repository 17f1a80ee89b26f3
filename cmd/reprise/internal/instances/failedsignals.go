package instances

import (
	"encoding/json"
	"io"
	"strings"
	"time"

	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/eventjson"
)

const failedSignalTitles cli.Layout = "FAILED\tOPERATION\tINPUT\tERROR\n"

func failedSignalRow(f history.FailedSignal) cli.Layout {
	input := history.Payload(history.Shorten(string(f.Input), 60))
	text := history.Shorten(strings.Join(strings.Fields(f.Failure.Text()), " "), 200)
	return cli.Sprintf("%s\t%s\t%s\t%s\n", cli.ShownTime(f.Time), f.Operation, cli.Shown(input), text)
}

// printFailedSignals prints the failed signals of one entity.
func printFailedSignals(w io.Writer, e history.EntityDetail) {
	if len(e.Failed) == 0 {
		return
	}
	cli.Printf(w, "\n%s", failedSignalTitles)
	for _, f := range e.Failed {
		cli.Printf(w, "%s", failedSignalRow(f))
	}
	if more := e.FailedCount - int64(len(e.Failed)); more > 0 {
		cli.Printf(w, "and %d older ones; \"reprise unhandled\" lists all that are kept\n", more)
	}
}

// failedSignalForm is a failed signal for programs.
type failedSignalForm struct {
	EntityID   string           `json:"entityId"`
	Operation  string           `json:"operation"`
	Time       time.Time        `json:"time"`
	Input      json.RawMessage  `json:"input"`
	InputBytes int              `json:"inputBytes"`
	InputCut   bool             `json:"inputCut,omitempty"`
	Failure    *cli.FailureJSON `json:"failure"`
}

func failedSignalJSON(f history.FailedSignal) failedSignalForm {
	return failedSignalForm{string(f.Entity), f.Operation, f.Time, cli.AsJSON(f.Input), f.InputBytes, f.InputIsCut(), eventjson.FailureOf(f.Failure)}
}
