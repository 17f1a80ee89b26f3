// Trace context.
import assert from "node:assert/strict";
import { trace } from "@opentelemetry/api";
import { BasicTracerProvider, InMemorySpanExporter, SimpleSpanProcessor } from "@opentelemetry/sdk-trace-base";
import { Status } from "../hub.js";
import { complete, createChild, message, scheduleTask, text } from "../protocol.js";

// The provider is global, so all cases run with tracing. The storm and the example run without.
const exporter = new InMemorySpanExporter();
trace.setGlobalTracerProvider(new BasicTracerProvider({ spanProcessors: [new SimpleSpanProcessor(exporter)] }));

const context = (digit) => message("TraceContext", { traceParent: `00-${"a".repeat(32)}-${digit.repeat(16)}-01`, traceState: text(`k=${digit}`) });
const assertContext = ({ parenttracecontext: got }, digit) =>
  assert.deepEqual([got.traceparent, got.tracestate.value], [context(digit).getTraceparent(), `k=${digit}`]);

export const cases = {
  async "one trace covers the client, an orchestration, its child and an activity"(hub) {
    await hub.worker({
      tracedWork: () => 1,
      async *tracedChild(ctx) {
        yield ctx.callActivity("tracedWork");
      },
      async *tracedParent(ctx) {
        yield ctx.callSubOrchestrator("tracedChild");
      },
    });
    await hub.run("tracedParent");
    const spans = exporter.getFinishedSpans().filter((span) => span.name.includes(":traced"));
    assert.deepEqual(
      new Set(spans.map((span) => span.name)),
      new Set(["create_orchestration:tracedParent", "orchestration:tracedParent", "orchestration:tracedChild", "activity:tracedWork"]),
    );
    assert.equal(new Set(spans.map((span) => span.spanContext().traceId)).size, 1);
  },

  async "trace contexts arrive unchanged, and a span lasts for one execution"(hub) {
    await hub.call("startInstance", { instanceId: "a", name: "main", parentTraceContext: context("1") });
    const stream = hub.stream();
    const first = await stream.next();
    assertContext(first.neweventsList[1].executionstarted, "1");
    const span = message("OrchestrationTraceContext", { spanID: text("f".repeat(16)), spanStartTime: message("Timestamp", { seconds: 1e9 }) });
    const step = async (item, action) => {
      await hub.answer(item, [action], { orchestrationTraceContext: span });
      return stream.next(action.hasScheduletask() ? "activityrequest" : "orchestratorrequest");
    };
    assertContext(await step(first, scheduleTask(0, { name: "work", parentTraceContext: context("2") })), "2");

    await hub.raise("a", "go");
    const second = await stream.next();
    assert.deepEqual(second.orchestrationtracecontext, span.toObject());
    assertContext(second.pasteventsList[2].taskscheduled, "2");
    const child = await step(second, createChild(1, { name: "child", parentTraceContext: context("3") }));
    assertContext(child.neweventsList[1].executionstarted, "3");

    const continued = await step(child, complete(0, { orchestrationStatus: Status.CONTINUED_AS_NEW }));
    assert.equal(continued.orchestrationtracecontext, undefined);
  },
};
