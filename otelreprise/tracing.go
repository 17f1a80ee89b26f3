package otelreprise

import (
	"context"
	"errors"
	"strings"
	"sync"

	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/trace"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/private"
)

// Tracing creates spans for clients, activities and nodes. It is safe for concurrent use.
type Tracing struct {
	tracer trace.Tracer
	warn   sync.Once
}

// New returns a Tracing for the provider, which must use [IDs] as its ID generator.
func New(provider trace.TracerProvider) *Tracing {
	return &Tracing{tracer: provider.Tracer("github.com/reprise-run/reprise")}
}

// Client is an interceptor for clients. It creates a span for each call. What the call starts,
// signals or raises becomes a part of that span, unless the caller gave another trace.
func (t *Tracing) Client(next client.Handler) client.Handler {
	return func(ctx context.Context, call *client.Call) error {
		name := call.Operation
		if call.Name != "" {
			name += " " + call.Name
		}
		kind := trace.SpanKindClient
		if call.Operation == "raise" {
			kind = trace.SpanKindProducer
		}
		ctx, span := t.tracer.Start(ctx, valid(name), trace.WithSpanKind(kind), trace.WithAttributes(
			textAttribute("reprise.taskhub", string(call.TaskHub)), textAttribute("reprise.instance", string(call.Instance))))
		defer span.End()
		switch call.Operation {
		case "start", "execute", "signal", "call", "raise":
			if call.Trace.Parent == "" {
				call.Trace = traceOf(ctx)
			}
		}
		err := next(ctx, call)
		if err != nil {
			span.SetStatus(codes.Error, kindOf(err))
		}
		return err
	}
}

// Activity is an interceptor for activities. It creates a span for each attempt of a traced
// activity. The span is in the context of the function, so that it becomes the parent of the
// function's own spans. An attempt that is pending or canceled, or that a planned stop ends, is no
// error; the attribute reprise.outcome says which it is.
func (t *Tracing) Activity(next reprise.ActivityHandler) reprise.ActivityHandler {
	return func(ctx context.Context, input history.Payload) (history.Payload, error) {
		a := reprise.AttemptWithoutKey(ctx)
		if a.Trace.Parent == "" {
			return next(ctx, input)
		}
		ctx, span := t.tracer.Start(within(ctx, a.Trace), "attempt "+valid(a.Name), trace.WithAttributes(
			textAttribute("reprise.taskhub", string(a.TaskHub)),
			textAttribute("reprise.instance", string(a.Instance)),
			textAttribute("reprise.execution", string(a.Execution)),
			textAttribute("reprise.activity", a.Name),
			attribute.Int("reprise.attempt", a.Number),
			textAttribute("reprise.fence", a.Fence.String()),
			textAttribute("reprise.node", a.Node),
		))
		returned := false
		defer func() {
			if !returned { // the function panicked or called runtime.Goexit
				span.SetAttributes(attribute.String("reprise.outcome", failed))
				span.SetStatus(codes.Error, "the activity panicked")
			}
			span.End()
		}()
		output, err := next(ctx, input)
		returned = true
		outcome := outcomeOf(ctx, err)
		span.SetAttributes(attribute.String("reprise.outcome", outcome))
		if outcome == failed {
			span.SetStatus(codes.Error, kindOf(err))
		}
		return output, err
	}
}

// kindOf returns the code or the type of an error. Its text may quote a payload.
func kindOf(err error) string { return valid(private.Failure(reprise.FailureOf(nil, err)).Message) }

// errIDs is reported for a provider without [IDs].
var errIDs = errors.New("otelreprise: spans are not connected, because the tracer provider has another ID generator; create it with sdktrace.WithIDGenerator(otelreprise.IDs{})")

// Record creates an OpenTelemetry span for a span of a node. Use it as cluster.Config.Spans.
func (t *Tracing) Record(s history.Span) {
	own := trace.SpanContextFromContext(within(context.Background(), s.Trace)).SpanID()
	ctx := context.WithValue(within(context.Background(), s.Parent), given{}, own)
	attributes := []attribute.KeyValue{
		textAttribute("reprise.taskhub", string(s.Hub)),
		textAttribute("reprise.instance", string(s.Instance)),
		textAttribute("reprise.execution", string(s.Execution)),
		textAttribute("reprise."+string(s.Kind), s.Name),
		textAttribute("reprise.status", s.Status.String()),
	}
	if s.Version != "" {
		attributes = append(attributes, textAttribute("reprise.version", s.Version))
	}
	name := string(s.Kind) + " " + s.Name
	switch s.Kind {
	case history.ActivitySpan:
		attributes = append(attributes, attribute.Int("reprise.task", int(s.TaskID)), attribute.Int("reprise.attempts", s.Attempts))
	case history.OperationSpan:
		entity, _ := s.Instance.Entity() // without the key, because there should be few names of spans
		attributes = append(attributes, textAttribute("reprise.entity", entity))
		name += " of " + entity
	}
	options := []trace.SpanStartOption{trace.WithTimestamp(s.Began), trace.WithAttributes(attributes...)}
	if s.Kind == history.EventSpan {
		options = append(options, trace.WithSpanKind(trace.SpanKindConsumer))
	}
	if link := trace.SpanContextFromContext(within(context.Background(), s.Link)); link.IsValid() {
		options = append(options, trace.WithLinks(trace.Link{SpanContext: link}))
	}
	_, span := t.tracer.Start(ctx, valid(name), options...)
	if span.IsRecording() && span.SpanContext().SpanID() != own {
		t.warn.Do(func() { otel.Handle(errIDs) })
	}
	if s.Status == history.Failed {
		text := "failed"
		if s.Failure != nil {
			text = s.Failure.Message
		}
		span.SetStatus(codes.Error, valid(text))
	}
	span.End(trace.WithTimestamp(s.Ended))
}

// valid returns a text as UTF-8. An exporter drops a whole batch of spans if one has another text.
func valid(text string) string { return strings.ToValidUTF8(text, "\uFFFD") }

func textAttribute(key, text string) attribute.KeyValue { return attribute.String(key, valid(text)) }

// The headers of W3C Trace Context.
const (
	parentHeader = "traceparent"
	stateHeader  = "tracestate"
)

// within returns a context in which new spans belong to the trace.
func within(ctx context.Context, t history.Trace) context.Context {
	return propagation.TraceContext{}.Extract(ctx, propagation.MapCarrier{parentHeader: t.Parent, stateHeader: t.State})
}

// traceOf returns the trace of the span in a context; zero if there is none.
func traceOf(ctx context.Context) history.Trace {
	carrier := propagation.MapCarrier{}
	propagation.TraceContext{}.Inject(ctx, carrier)
	return history.Trace{Parent: carrier[parentHeader], State: carrier[stateHeader]}
}
