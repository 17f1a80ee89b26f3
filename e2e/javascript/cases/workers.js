// Streams of work items: tokens, lost workers, filters and versions.
import assert from "node:assert/strict";
import { VersionFailureStrategy, VersionMatchStrategy } from "@microsoft/durabletask-js";
import { counter } from "../code.js";
import { nodes, range, Status, until } from "../hub.js";
import { classes, complete, createTimer, json, kinds, message, scheduleTask } from "../protocol.js";

const finish = (result) => complete(9, { orchestrationStatus: Status.COMPLETED, result: json(result) });
const strict = (version, failureStrategy) => ({ version, matchStrategy: VersionMatchStrategy.Strict, failureStrategy });

// heldActivity does the first step of "doubles" by hand, and takes its activity.
async function heldActivity(hub) {
  const instanceId = await hub.start("doubles", 4);
  const stream = hub.stream();
  await hub.answer(await stream.next(), [scheduleTask(1, { name: "double", input: json(4) })]);
  const send = ({ token }, result) => hub.call("completeActivityTask", { instanceId, taskId: 1, completionToken: token, result: json(result) });
  return { instanceId, stream, send, task: await stream.next("activityrequest") };
}

// signed is code that returns which workers ran the orchestrator and its activity.
const signed = (worker) => ({
  sign: () => worker,
  async *main(ctx, options) {
    return [worker, yield ctx.callActivity("sign", null, options)];
  },
});

export const cases = {
  async "every node answers Hello and gives out the work of all partitions"(hub) {
    for (const [i, hostAddress] of nodes.entries()) {
      const name = `only${i}`;
      assert.deepEqual(await hub.call("hello", {}, hub.dial(hostAddress)), {});
      await hub.worker({ async *[name]() { return i; } }, { hostAddress, workItemFilters: { orchestrations: [{ name }] } });
      assert.deepEqual(await Promise.all(range(16).map(() => hub.run(name))), Array(16).fill(i));
    }
  },

  async "an abandoned step comes again, and only the newest token counts, once"(hub) {
    const id = await hub.start("main");
    const stream = hub.stream();
    const first = await stream.next();
    await hub.call("abandonTaskOrchestratorWorkItem", { completionToken: first.token });
    const second = await first.work.after(first);
    assert.equal(await hub.status(id), "PENDING");
    await hub.send(first, [finish("stale")]);
    await second.work.respond(second, async (item) => {
      await hub.send(item, [finish("right")]);
      await hub.send(item, [finish("twice")]);
    });
    assert.equal(await hub.result(id), "right");
  },

  async "an abandoned activity comes again, and is recorded once"(hub) {
    const { instanceId, stream, send, task } = await heldActivity(hub);
    await hub.call("abandonTaskActivityWorkItem", { completionToken: task.token });
    const second = await task.work.after(task);
    await send(task, "stale");
    await second.work.respond(second, async (item) => {
      await send(item, "right");
      await send(item, "twice");
    });
    await hub.answer(await stream.next(), [finish(1)]);
    await hub.ended(instanceId);
    assert.deepEqual((await hub.events(instanceId, "TaskCompleted")).map((e) => e.result), ['"right"']);
  },

  async "the result of an activity is dropped after the end"(hub) {
    const { instanceId, send, task } = await heldActivity(hub);
    await hub.client.terminateOrchestration(instanceId);
    await hub.ended(instanceId, "TERMINATED");
    await send(task, 1);
    assert.deepEqual(await hub.events(instanceId, "TaskCompleted"), []);
  },

  async "a worker may answer without tokens"(hub) {
    const { instanceId, stream, task } = await heldActivity(hub);
    await task.work.respond(task, () => stream.call("completeActivityTask", { instanceId, taskId: 1, result: json(8) }));
    const step = await stream.next();
    assert.equal(step.neweventsList[1].taskcompleted.result.value, "8");
    await step.work.respond(step, () => stream.call("completeOrchestratorTask", { instanceId, actions: [finish(1)] }));
    assert.equal(await hub.result(instanceId), 1);
  },

  async "the items of a lost stream go to the next worker"(hub) {
    const { instanceId, stream } = await heldActivity(hub);
    const second = await hub.start("echoes", 2);
    await stream.next();
    await hub.client.signalEntity(counter("a"), "add", 3);
    await stream.next("entityrequestv2");
    stream.close();
    await hub.worker();
    assert.deepEqual([await hub.result(instanceId), await hub.result(second)], [8, 2]);
    await hub.entity(counter("a"), 3);
  },

  async "a worker that stops may still complete its activity"(hub) {
    const stopping = Promise.withResolvers();
    const stop = await hub.worker({
      async double(ctx) {
        stopping.resolve(stop());
        await hub.state(ctx.orchestrationId); // meanwhile, the node sees the end of the stream
        return "late";
      },
    });
    const id = await hub.start("doubles", 1);
    await stopping.promise;
    await hub.worker();
    assert.equal(await hub.result(id), "late");
  },

  async "an answer may come in chunks, and a repeated chunk counts once"(hub) {
    const id = await hub.start("main");
    const step = await hub.stream().next();
    const timer = (n) => createTimer(n, { fireAt: message("Timestamp", { seconds: 4e9 }) });
    await step.work.respond(step, async (item) => {
      for (const value of [0, 1, 1]) await hub.send(item, [timer(value)], { isPartial: true, chunkIndex: message("Int32Value", { value }) });
      await hub.send(item, [finish(1)], { chunkIndex: message("Int32Value", { value: 2 }) });
    });
    await hub.ended(id);
    assert.deepEqual((await hub.events(id, "TimerCreated")).map((e) => e.eventId), [0, 1]);
  },

  async "a worker that can stream fetches a large history itself"(hub) {
    const instanceId = await hub.start("main");
    const stream = hub.stream({ capabilities: [classes.WorkerCapability.WORKER_CAPABILITY_HISTORY_STREAMING] });
    const past = [];
    let item = await stream.next();
    for (const size of [800_000, 800_001, 800_002, 1]) {
      past.push(...kinds(item.neweventsList));
      await hub.answer(item);
      await hub.raise(instanceId, "go", "x".repeat(size));
      item = await stream.next();
    }
    assert.deepEqual([item.requireshistorystreaming, item.pasteventsList.length], [true, 0]);
    const executionId = message("StringValue", item.executionid);
    const chunks = await stream.call("streamInstanceHistory", { instanceId, executionId, forWorkItemProcessing: true });
    assert.deepEqual(kinds(chunks.flatMap((chunk) => chunk.eventsList)), past);
  },

  async "with filters, a worker gets only what it lists"(hub) {
    await hub.worker(signed("x"), { workItemFilters: { orchestrations: [{ name: "main" }] } });
    await hub.worker(signed("y"), { workItemFilters: { activities: [{ name: "sign" }] } });
    const unlisted = await hub.start("echoes", 1);
    await hub.client.signalEntity(counter("a"), "add", 1);
    for (const version of [undefined, "1", "2"]) assert.deepEqual(await hub.run("main", {}, { version }), ["x", "y"]);
    assert.deepEqual([await hub.status(unlisted), await hub.client.getEntity(counter("a"))], ["PENDING", undefined]);
    await hub.worker({}, { workItemFilters: "auto" });
    assert.equal(await hub.result(unlisted), 1);
    await hub.entity(counter("a"), 1);
  },

  async "filters match versions, and an activity has that of its orchestration"(hub) {
    const all = ["", "1.0", "2.0"];
    for (const version of all) {
      const only = (name) => [{ name, versions: [version] }];
      await hub.worker(signed(version), { workItemFilters: { orchestrations: only("main"), activities: only("sign") } });
    }
    for (const version of all) assert.deepEqual(await hub.run("main", {}, { version }), [version, version]);
    assert.deepEqual(await hub.run("main", { version: "2.0" }, { version: "1.0" }), ["1.0", "2.0"]);
  },

  async "a worker of another version leaves the instance to the right one"(hub) {
    const lines = [];
    const logger = { error: console.error, warn() {}, info: (line) => lines.push(line), debug() {} };
    await hub.worker({}, { logger, versioning: strict("1.0", VersionFailureStrategy.Reject) });
    const id = await hub.start("doubles", 2, { version: "2.0" });
    await until(() => lines.some((line) => line.includes("does not match")));
    assert.equal(await hub.status(id), "PENDING");
    await hub.worker({}, { versioning: strict("2.0", VersionFailureStrategy.Reject) });
    assert.equal(await hub.result(id), 4);
  },

  async "a worker of another version may fail the instance"(hub) {
    await hub.worker({}, { versioning: strict("1.0", VersionFailureStrategy.Fail) });
    const { failureDetails } = await hub.ended(await hub.start("echoes", 1, { version: "2.0" }), "FAILED");
    assert.equal(failureDetails.errorType, "VersionMismatch");
  },
};

export const slowCases = {
  async "a quiet stream gets health pings"(hub) {
    const stream = hub.stream();
    for (const n of [1, 2]) await until(() => stream.pings >= n);
  },
};
