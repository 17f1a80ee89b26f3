package otelreprise

import (
	"testing"

	sdktrace "go.opentelemetry.io/otel/sdk/trace"

	"github.com/reprise-run/reprise/history"
)

func TestSpansHaveOnlyUTF8(t *testing.T) {
	tr, made := tracing(sdktrace.WithIDGenerator(IDs{}))
	tr.Record(history.Span{
		Kind: history.ActivitySpan, Name: "M\xc3", Trace: parent.Execution("a"), Parent: parent,
		Status: history.Failed, Failure: &history.Failure{Message: "in M\xc3"},
	})
	span := made.Ended()[0]
	if span.Name() != "activity M\uFFFD" || span.Status().Description != "in M\uFFFD" {
		t.Errorf("%q failed with %q", span.Name(), span.Status().Description)
	}
}
