// Entities and their locks.
import assert from "node:assert/strict";
import { EntityInstanceId, whenAll } from "@microsoft/durabletask-js";
import { counter } from "../code.js";
import { Code, range, until } from "../hub.js";
import { json, message } from "../protocol.js";

const a = counter("a");
const success = message("OperationResult", { success: message("OperationResultSuccess") });
const operations = (item) => item.operationrequestsList.map((e) => e.entityoperationsignaled.operation);

// holder starts an orchestration that locks two counters. The event "go" says what it does next.
async function holder(hub) {
  await hub.worker({
    async *holds(ctx, continued) {
      if (continued) return yield ctx.waitForExternalEvent("never");
      const lock = yield ctx.entities.lockEntities(counter("b"), a);
      ctx.setCustomStatus("locked");
      const next = yield ctx.waitForExternalEvent("go");
      if (next === "fail") throw new Error("no");
      if (next === "continue") return ctx.continueAsNew(true, false);
      if (next === "complete") return;
      yield ctx.entities.callEntity(a, "append", 2);
      lock.release();
      yield ctx.waitForExternalEvent("never");
    },
  });
  const id = await hub.start("holds");
  await until(async () => (await hub.state(id)).serializedCustomStatus);
  return id;
}

const releasedBy = (end) => async (hub) => {
  await end(hub, await holder(hub));
  for (const key of ["a", "b"]) assert.equal(await hub.run("callsCounter", [key, "add", 1]), 1);
};

export const cases = {
  async "entity signals run in order, and a failed one leaves no trace"(hub) {
    for (const [operation, input] of [["append", 1], ["spoil", "no"], ["append", 2], ["append", 3]]) {
      await hub.client.signalEntity(a, operation, input);
    }
    await hub.worker();
    await hub.entity(a, 123);
    assert.equal(await hub.run("callsCounter", ["spoiled", "add", 0]), 0);
    assert.equal((await hub.client.getEntity(a, false)).includesState, false);
  },

  async "an entity key has case, may contain @, and has a limit"(hub) {
    await hub.worker();
    for (const key of ["k", "K", "k@home", "k".repeat(66)]) {
      await hub.client.signalEntity(counter(key), "add", 1);
      assert.equal(await hub.run("callsCounter", [key, "add", 1]), 2);
    }
    await assert.rejects(hub.client.signalEntity(counter("k".repeat(92)), "add", 1), { code: Code.INVALID_ARGUMENT, details: /length/ });
  },

  async "an entity call returns its result or its failure"(hub) {
    await hub.worker({
      async *main(ctx) {
        ctx.entities.signalEntity(a, "append", 1);
        return yield whenAll([2, 3].map((digit) => ctx.entities.callEntity(a, "append", digit)));
      },
      async *callsNobody(ctx) {
        yield ctx.entities.callEntity(new EntityInstanceId("missing", "a"), "get");
      },
    });
    const id = await hub.start("main");
    assert.deepEqual(await hub.result(id), [12, 123]);
    assert.deepEqual((await hub.events(id, "EntityOperationCalled")).map((e) => e.targetInstanceId), ["@counter@a", "@counter@a"]);
    assert.match((await hub.ended(await hub.start("callsCounter", ["a", "spoil", "sour"]), "FAILED")).failureDetails.message, /sour/);
    assert.match((await hub.ended(await hub.start("callsNobody"), "FAILED")).failureDetails.message, /missing/);
  },

  async "an entity signals entities and starts orchestrations"(hub) {
    await hub.worker();
    await hub.client.signalEntity(a, "forward", { key: "b" });
    await hub.entity(counter("b"), 1);
    const id = await hub.run("callsCounter", ["a", "launch", { name: "doubles", input: 4 }]);
    await until(() => hub.state(id));
    assert.equal(await hub.result(id), 8);
  },

  async "an entity schedules a start for later"(hub) {
    await hub.worker();
    const at = Date.now() + 1500;
    const id = await hub.run("callsCounter", ["a", "launch", { name: "tellsTime", at }]);
    await until(() => hub.state(id));
    assert.ok((await hub.result(id)) >= at);
    const later = await hub.run("callsCounter", ["a", "launch", { name: "tellsTime", at: 4e12 }]);
    await until(() => hub.state(later));
    const { orchestrationstate } = await hub.call("getInstance", { instanceId: later });
    assert.equal(orchestrationstate.scheduledstarttimestamp?.seconds, 4e9);
  },

  async "delayed entity signals are never early"(hub) {
    await hub.worker({
      async *main(ctx, at) {
        ctx.entities.signalEntity(counter("orchestration"), "add", 1, { signalTime: new Date(at) });
      },
    });
    const at = Date.now() + 1500;
    await hub.client.signalEntity(counter("client"), "add", 1, { signalTime: new Date(at) });
    await hub.client.signalEntity(a, "forward", { key: "entity", at });
    await hub.start("main", at);
    for (const key of ["client", "entity", "orchestration"]) assert.ok((await hub.entity(counter(key), 1)).lastModifiedTime >= at, key);
  },

  async "an entity without state does not exist, and needs no cleaning"(hub) {
    await hub.worker();
    await hub.client.signalEntity(counter("later"), "add", 1, { signalTime: new Date(Date.now() + 3600_000) });
    await hub.run("callsCounter", ["deleted", "add", 1]);
    await hub.run("callsCounter", ["deleted", "delete"]);
    for (const key of ["unknown", "later", "deleted"]) assert.equal(await hub.client.getEntity(counter(key)), undefined, key);
    assert.equal((await hub.client.cleanEntityStorage()).emptyEntitiesRemoved, 0);
  },

  async "an entity query filters and pages"(hub) {
    await holder(hub); // a and b are locked, but have no state
    for (const n of [1, 2, 3]) await hub.run("callsCounter", [`k${n}`, "add", n]);
    const query = (filter) => Array.fromAsync(hub.client.getEntities(filter));
    const keys = async (filter) => (await query(filter)).map((e) => e.id.key).sort();
    assert.deepEqual(await keys({ pageSize: 2 }), ["k1", "k2", "k3"]);
    assert.deepEqual(await keys({ includeTransient: true }), ["a", "b", "k1", "k2", "k3"]);
    const found = await query({ instanceIdStartsWith: "@counter@k2", includeState: true });
    assert.deepEqual(found.map((e) => e.state), [2]);
    assert.deepEqual(await keys({ lastModifiedFrom: found[0].lastModifiedTime }), ["k2", "k3"]);
    assert.deepEqual(await keys({ lastModifiedTo: new Date(found[0].lastModifiedTime - 1) }), ["k1"]);
  },

  async "a locked entity serves only its owner"(hub) {
    await hub.client.signalEntity(a, "append", 1);
    const id = await holder(hub);
    for (const digit of [3, 4]) await hub.client.signalEntity(a, "append", digit);
    assert.equal((await hub.client.cleanEntityStorage()).orphanedLocksReleased, 0);
    const { state, lockedBy, backlogQueueSize } = await hub.client.getEntity(a);
    assert.deepEqual([state, lockedBy, backlogQueueSize], [1, id, 2]);
    await hub.raise(id, "go", "release");
    assert.equal((await hub.entity(a, 1234)).lockedBy, undefined);
  },

  "entity locks end when the owner completes": releasedBy((hub, id) => hub.raise(id, "go", "complete")),
  "entity locks end when the owner fails": releasedBy((hub, id) => hub.raise(id, "go", "fail")),
  "entity locks end when the owner continues as new": releasedBy((hub, id) => hub.raise(id, "go", "continue")),
  "entity locks end when the owner is terminated": releasedBy((hub, id) => hub.client.terminateOrchestration(id)),

  async "entity locks exclude each other"(hub) {
    await hub.worker({
      async *main(ctx) {
        for (const _ of range(2)) {
          const lock = yield ctx.entities.lockEntities(a, counter("b"));
          const seen = yield ctx.entities.callEntity(a, "add", 0);
          yield ctx.entities.callEntity(a, "add", seen + 1);
          lock.release();
        }
      },
    });
    await Promise.all(range(3).map(() => hub.run("main")));
    assert.equal((await hub.client.getEntity(a)).state, 2 ** 6 - 1);
  },

  async "a failed or abandoned entity batch comes again"(hub) {
    await hub.client.signalEntity(a, "first");
    const stream = hub.stream();
    const first = await stream.next("entityrequestv2");
    await stream.call("abandonTaskEntityWorkItem", { completionToken: first.token });
    const second = await first.work.after(first);
    const failureDetails = message("TaskFailureDetails", { errorType: "Crash" });
    await stream.call("completeEntityTask", { completionToken: second.token, results: [success], entityState: json(1), failureDetails });
    await hub.complete(await first.work.after(second), { results: [success], entityState: json(2) });
    await hub.entity(a, 2);
    for (const item of first.work.deliveries) {
      assert.deepEqual([item.instanceid, item.entitystate, operations(item)], ["@counter@a", undefined, ["first"]]);
    }
  },

  async "entity operations without a result stay in the queue"(hub) {
    const names = ["first", "second", "third"];
    for (const name of names) await hub.client.signalEntity(a, name);
    const stream = hub.stream();
    let state;
    for (const name of names) {
      const item = await stream.next("entityrequestv2");
      assert.deepEqual([operations(item)[0], item.entitystate?.value], [name, JSON.stringify(state)]);
      state = name;
      await hub.complete(item, { results: [success], entityState: json(state) });
    }
    await hub.entity(a, "third");
  },

  async "an entity batch comes as V1 on request, and may start an orchestration without an ID"(hub) {
    await hub.client.signalEntity(a, "first", 5);
    const stream = hub.stream({}, { "reprise-entities": "v1" });
    const item = await stream.next("entityrequest");
    assert.deepEqual(item.operationsList.map((o) => [o.operation, o.input.value]), [["first", "5"]]);
    const start = message("OperationAction", { startNewOrchestration: message("StartNewOrchestrationAction", { name: "main" }) });
    await hub.complete(item, { results: [success], actions: [start] });
    // A first work item may come before the start is committed. If the batch comes again, that start has not counted.
    const { instanceId, name } = await until(async () => (await Array.fromAsync(hub.client.getAllInstances()))[0]);
    await until(async () => (await stream.next()).instanceid === instanceId);
    assert.deepEqual([name, await hub.status(instanceId)], ["main", "PENDING"]);
  },
};
