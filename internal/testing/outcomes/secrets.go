//go:build long

package outcomes

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"log/slog"
	"strconv"
	"sync"
	"testing"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
)

// secret is in the input of each activity, and in the errors and panics of services, entities and the codec.
const secret = "S3CRET"

// marked is a field whose stored form is the secret.
type marked struct{}

// MarshalJSON implements [json.Marshaler].
func (marked) MarshalJSON() ([]byte, error) { return []byte(strconv.Quote(secret)), nil }

// UnmarshalJSON implements [json.Unmarshaler].
func (*marked) UnmarshalJSON([]byte) error { return nil }

// telemetry fails the test if a log line, a span or a metric has the secret. It is safe for concurrent use.
type telemetry struct {
	t     testing.TB
	found sync.Map // the kinds that were reported
}

func (m *telemetry) check(kind string, text []byte) {
	if !bytes.Contains(text, []byte(secret)) {
		return
	}
	if _, known := m.found.LoadOrStore(kind, true); !known {
		m.t.Errorf("a %s has a payload: %.1000s", kind, text)
	}
}

// Write takes a line of the log.
func (m *telemetry) Write(line []byte) (int, error) {
	m.check("log line", line)
	return len(line), nil
}

// watch returns a logger that writes to log, and checks the lines of all levels.
func (m *telemetry) watch(log *slog.Logger) *slog.Logger {
	return slog.New(slog.NewMultiHandler(log.Handler(), slog.NewTextHandler(m, &slog.HandlerOptions{Level: slog.LevelDebug})))
}

func (m *telemetry) span(s history.Span) {
	text, _ := json.Marshal(s) // it has only texts, numbers and times
	for f := range s.Failure.All() {
		text = append(text, f.Data...)
	}
	m.check("span", text)
}

// checkMetrics reads the metrics of the nodes that run.
func (w *world) checkMetrics() {
	for _, h := range w.nodes {
		if p := w.processOf(h); p != nil && p.node != nil && !p.dead() {
			families, _ := p.node.Metrics().Gather() // after an error, it has the rest
			for _, f := range families {
				for _, m := range f.GetMetric() {
					for _, label := range m.GetLabel() {
						w.telemetry.check("metric", []byte(f.GetName()+" "+label.GetValue()))
					}
				}
			}
		}
	}
}

// traceHalf gives the calls for half of the instances a trace, so that their work has spans.
func traceHalf(next client.Handler) client.Handler {
	return func(ctx context.Context, call *client.Call) error {
		if sum := crc32.ChecksumIEEE([]byte(call.Instance)); sum%2 == 1 {
			call.Trace = history.Trace{Parent: fmt.Sprintf("00-%032x-%016x-01", sum, sum)}
		}
		return next(ctx, call)
	}
}
