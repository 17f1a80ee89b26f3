//go:build long

package main

import (
	"context"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
)

func TestBatchFromTheCommandAndHTTP(t *testing.T) {
	var repaired atomic.Bool
	list, index := reprise.NewActivity[int, reprise.Page[string, int]]("list"), reprise.NewActivity[string, reprise.None]("index")
	r := reprise.NewRegistry()
	reprise.Bind(r, list, func(context.Context, int) (reprise.Page[string, int], error) {
		return reprise.Page[string, int]{Items: []string{"a.pdf", "b.pdf", "c.pdf"}}, nil
	})
	reprise.Bind(r, index, func(_ context.Context, name string) (reprise.None, error) {
		if name == "b.pdf" && !repaired.Load() {
			return reprise.None{}, reprise.NewError("broken", "no \x1b[2Jtext")
		}
		return reprise.None{}, nil
	})
	reprise.Bind(r, reprise.NewOrchestrator[int, reprise.BatchReport]("import"), func(o *reprise.Orchestration, tolerate int) (reprise.BatchReport, error) {
		return reprise.Batch(o, list, index, 3, reprise.Tolerate(tolerate))
	})
	reprise.Bind(r, reprise.NewOrchestrator[int, reprise.BatchReport]("both"), func(o *reprise.Orchestration, tolerate int) (reprise.BatchReport, error) {
		if report, err := reprise.NewOrchestrator[int, reprise.BatchReport]("import").Call(o, tolerate); err != nil {
			return report, err
		}
		return reprise.Batch(o, list, index, 3, reprise.Tolerate(tolerate))
	})
	n := startCommandNode(t, r, 0)
	n.run("start import --id strict --input 0 --wait", cli.ExitEnded, "1 failed")
	n.run("start import --id lenient --input 1 --wait", cli.ExitOK, `"failed":1`)
	for _, c := range []struct {
		line string
		code int
		says string
	}{
		{"status lenient", cli.ExitOK, "index (failed): 2 of 3 done, 1 failed (tolerated)"},
		{"status lenient", cli.ExitOK, "reprise batch retry lenient"},
		{"status lenient -o json", cli.ExitOK, `"allListed": true`},
		{"why strict", cli.ExitOK, "reprise batch retry strict"},
		{"now", cli.ExitOK, "reprise.batch"},
		{"count --status failed", cli.ExitOK, "3\n"},
		{"list --name reprise.batch-part:*", cli.ExitOK, "reprise.batch-part:list"},
		{"purge --status failed --dry-run", cli.ExitOK, "would purge 1 of the 3"},
		{"batch failed strict", cli.ExitOK, `"b.pdf"`},
		{"batch failed strict -o json", cli.ExitOK, `"input":"b.pdf"`},
		{"batch failed strict --retrying", cli.ExitOK, "no item is being retried"},
		{"batch failed none", cli.ExitNotFound, "none"},
		{"start activity:index --id plain --input \"a.pdf\" --wait", cli.ExitOK, ""},
		{"batch failed plain", cli.ExitNotFound, "has no batch"},
		{"batch retry plain", cli.ExitNotFound, "has no batch"},
		{"rewind strict --dry-run", cli.ExitOK, "runs its failed items again: 1 of 3"},
		{"purge strict --dry-run", cli.ExitOK, "Its batch is deleted, too"},
		{"batch retry strict --dry-run", cli.ExitOK, "nothing was changed"},
		{"batch retry strict", cli.ExitEnded, "not all items have succeeded"},
		{"batch retry lenient -o json", cli.ExitEnded, `"repaired": false`},
	} {
		if text := n.run(c.line, c.code, c.says); strings.Contains(text, "\x1b") {
			t.Errorf("%s prints a control character", c.line)
		}
	}
	answer, err := http.Get("http://" + n.HTTPAddr() + "/runtime/webhooks/durabletask/instances/lenient")
	if err != nil {
		t.Fatal(err)
	}
	defer answer.Body.Close()
	if text, err := io.ReadAll(answer.Body); err != nil || !strings.Contains(string(text), `"item":"index"`) {
		t.Errorf("the status is %s, %v", text, err)
	}

	n.run("start both --id both --input 1 --wait", cli.ExitOK, `"failed":1`)
	repaired.Store(true)
	n.run("batch retry both", cli.ExitEnded, "a nested batch still has failed items; run reprise batch retry ")
	n.run("batch retry strict", cli.ExitOK, "index (completed): 3 of 3 done")
	n.run("wait strict", cli.ExitOK, `"done":3`)
	n.run("batch retry lenient", cli.ExitOK, "index (completed): 3 of 3 done")
	n.run("batch retry lenient", cli.ExitOK, "No item has failed")
}
