// External events and continue-as-new.
import assert from "node:assert/strict";
import { counter } from "../code.js";
import { range, Status, until } from "../hub.js";
import { complete, createChild, createTimer, json, kinds, message, scheduleTask, text } from "../protocol.js";

const continueAsNew = (id, more) => complete(id, { orchestrationStatus: Status.CONTINUED_AS_NEW, ...more });
const raisedIn = (events) => events.flatMap((e) => e.eventraised?.name ?? []);

// eventsUntil answers items without actions until the named event is raised. It returns all new
// events but OrchestratorStarted.
async function eventsUntil(hub, stream, name) {
  const events = [];
  while (!events.some((e) => e.eventraised?.name === name)) {
    const item = await stream.next();
    assert.ok(item.neweventsList[0].orchestratorstarted);
    events.push(...item.neweventsList.slice(1));
    await hub.answer(item);
  }
  return events;
}

export const cases = {
  async "events keep their order and spelling, also before the first step"(hub) {
    const id = await hub.start("collects", 10);
    for (const n of range(10)) {
      if (n === 3) await hub.worker();
      await hub.raise(id, "ITem", n);
    }
    assert.deepEqual(await hub.result(id), range(10));
    await hub.raise(id, "too late");
    assert.deepEqual((await hub.events(id, "EventRaised")).map((e) => e.name), Array(10).fill("ITem"));
  },

  async "events during a step wait for the next one"(hub) {
    const id = await hub.start("main");
    const stream = hub.stream();
    const first = await stream.next();
    await hub.raise(id, "a");
    await hub.raise(id, "b");
    await hub.answer(first);
    const taken = (await hub.events(id, "EventRaised")).map((e) => e.name); // none, unless the step has come again
    assert.ok(first.work.deliveries.some((item) => raisedIn(item.neweventsList).length === taken.length), `no item had ${taken}`);
    const later = taken.includes("b") ? [] : await eventsUntil(hub, stream, "b");
    assert.deepEqual([...taken, ...raisedIn(later)], ["a", "b"]);
  },

  async "an orchestration sends events, also to nobody and with its last step"(hub) {
    await hub.worker({
      async *main(ctx) {
        for (const to of ["nobody", "ended", "open"]) ctx.sendEvent(to, "Item", 1);
        yield ctx.createTimer(0);
        ctx.sendEvent("open", "Item", 2);
      },
    });
    await hub.run("echoes", 1, { instanceId: "ended" });
    await hub.start("collects", 2, { instanceId: "open" });
    await hub.run("main", null, { instanceId: "sender" });
    assert.deepEqual(await hub.result("open"), [1, 2]);
    assert.deepEqual((await hub.events("sender", "EventSent")).map((e) => `${e.instanceId} ${e.name}`), ["nobody Item", "ended Item", "open Item", "open Item"]);
  },

  async "continue-as-new 25 times keeps the parent and tags, and sends signals"(hub) {
    await hub.worker({
      async *loop(ctx, n) {
        if (n === 25) return n;
        ctx.setCustomStatus(n);
        ctx.entities.signalEntity(counter("a"), "add", 1);
        ctx.continueAsNew(n + 1, false);
      },
    });
    assert.equal(await hub.run("callsChild", { name: "loop", input: 0, instanceId: "c", tags: { team: "red" } }), 25);
    const state = await hub.state("c");
    assert.deepEqual([state.serializedInput, state.serializedCustomStatus, state.tags.team], ["25", undefined, "red"]);
    assert.deepEqual((await hub.events("c")).map((e) => e.type), ["OrchestratorStarted", "ExecutionStarted", "ExecutionCompleted"]);
    await hub.entity(counter("a"), 25);
  },

  async "each execution may use the same child ID"(hub) {
    await hub.worker({
      async *main(ctx, n) {
        const doubled = yield ctx.callSubOrchestrator("doubles", n, { instanceId: "c" });
        if (doubled === 8) return doubled;
        ctx.continueAsNew(doubled, false);
      },
    });
    assert.equal(await hub.run("main", 1), 8);
  },

  async "continue-as-new carries events only on request"(hub) {
    await hub.worker({
      async *main(ctx, keep) {
        if (keep === "second") return yield ctx.waitForExternalEvent("item");
        yield ctx.waitForExternalEvent("go");
        ctx.continueAsNew("second", keep);
      },
    });
    for (const keep of [true, false]) {
      const id = await hub.start("main", keep);
      await hub.raise(id, "item", "old");
      await hub.raise(id, "go");
      await until(async () => (await hub.state(id)).serializedInput === '"second"');
      await hub.raise(id, "item", "new");
      assert.equal(await hub.result(id), keep ? "old" : "new");
    }
  },

  async "continue-as-new begins a new execution, with carried events first"(hub) {
    const id = await hub.start("main", 1, { version: "1" });
    const { createdAt } = await hub.state(id);
    const stream = hub.stream();
    const first = await stream.next();
    await hub.raise(id, "meanwhile");
    const event = (name) => message("HistoryEvent", { eventId: -1, eventRaised: message("EventRaisedEvent", { name }) });
    const carried = (item) => ["carried", ...raisedIn(item.neweventsList)].map(event); // a repeated step has "meanwhile"
    await hub.answer(first, (item) => [continueAsNew(0, { result: json(2), newVersion: text("2"), carryoverEvents: carried(item) })]);
    const [{ executionstarted: started }, ...raised] = await eventsUntil(hub, stream, "meanwhile");
    assert.deepEqual([started.input.value, started.version.value], ["2", "2"]);
    assert.notEqual(started.orchestrationinstance.executionid.value, first.executionid.value);
    assert.deepEqual(raised.map((e) => e.eventraised.name), ["carried", "meanwhile"]);
    assert.deepEqual((await hub.state(id)).createdAt, createdAt);
  },

  async "continue-as-new drops the outcomes of the old execution"(hub) {
    const instanceId = await hub.start("main");
    const stream = hub.stream();
    const step = async (actions, kind) => {
      await hub.answer(await stream.next(), actions);
      const item = await stream.next(kind);
      await hub.raise(instanceId, "go");
      return item;
    };
    const task = await step([scheduleTask(0, { name: "work" })], "activityrequest");
    const child = await step([createChild(1, { name: "child" })]);
    await hub.answer(await stream.next(), [createTimer(2, { fireAt: message("Timestamp", { seconds: 1e9 }) }), continueAsNew(3)]);
    const fresh = await stream.next();
    assert.deepEqual(kinds([...fresh.pasteventsList, ...fresh.neweventsList]), ["orchestratorstarted", "executionstarted"]);
    await hub.complete(task, { result: json(1) });
    await hub.answer(child, [complete(0, { orchestrationStatus: Status.COMPLETED })]);
    await hub.ended(child.instanceid);
    await hub.answer(fresh);
    for (const item of fresh.work.deliveries) assert.deepEqual(kinds(item.neweventsList), kinds(fresh.neweventsList));
    await hub.raise(instanceId, "last");
    assert.deepEqual(kinds(await eventsUntil(hub, stream, "last")), ["eventraised"]);
  },

  async "terminate wins over continue-as-new"(hub) {
    const id = await hub.start("main");
    const item = await hub.stream().next();
    await hub.client.terminateOrchestration(id, "stop");
    await hub.answer(item, [continueAsNew(0)]);
    await hub.ended(id, "TERMINATED");
  },
};
