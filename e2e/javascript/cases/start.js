// Starting orchestrations, reading their state, and task hubs.
import assert from "node:assert/strict";
import { Code, Hub, Status } from "../hub.js";
import { json, kinds, message } from "../protocol.js";

export const cases = {
  async "an instance is pending until a worker connects"(hub) {
    const id = await hub.start("waits");
    assert.equal(await hub.status(id), "PENDING");
    const started = hub.client.waitForOrchestrationStart(id);
    await hub.worker();
    assert.equal((await started).runtimeStatus, Status.RUNNING);
  },

  async "the first batch describes the start"(hub) {
    await hub.start("order", [1], { instanceId: "a", version: "2.0", tags: { team: "red" } });
    const item = await hub.stream().next();
    assert.deepEqual(item.pasteventsList, []);
    assert.deepEqual(kinds(item.neweventsList), ["orchestratorstarted", "executionstarted"]);
    assert.ok(item.neweventsList.every((e) => e.timestamp.seconds > 0 && e.eventid === -1));
    assert.match(item.executionid.value, /^[0-9a-f]{32}$/);
    const started = item.neweventsList[1].executionstarted;
    assert.deepEqual([started.name, started.version.value, started.input.value], ["order", "2.0", "[1]"]);
    assert.deepEqual(started.tagsMap, [["team", "red"]]);
    assert.deepEqual(started.orchestrationinstance, { instanceid: "a", executionid: item.executionid });
  },

  async "a scheduled start is not delivered before its time"(hub) {
    await hub.worker();
    const later = await hub.start("echoes", 1, { startAt: new Date(Date.now() + 3600_000) });
    const at = Date.now() + 500;
    assert.ok((await hub.run("tellsTime", null, { startAt: new Date(at) })) >= at);
    assert.equal(await hub.status(later), "PENDING");
  },

  async "the server makes an ID if there is none"(hub) {
    assert.match((await hub.call("startInstance", { name: "waits" })).instanceid, /^[0-9a-f]{32}$/);
  },

  async "the ID of a live instance is refused, and so is that of an ended one"(hub) {
    await hub.worker();
    const instanceId = await hub.running("waits");
    await assert.rejects(hub.start("echoes", 1, { instanceId }), { code: Code.ALREADY_EXISTS, details: /orchestration instance already exists/ });
    await hub.raise(instanceId, "go");
    await hub.ended(instanceId);
    await assert.rejects(hub.start("echoes", 2, { instanceId }), { code: Code.ALREADY_EXISTS });
  },

  async "a reuse policy says which instances are replaced"(hub) {
    await hub.worker();
    const instanceId = await hub.running("waits");
    const replace = (...replaceableStatus) => {
      const orchestrationIdReusePolicy = message("OrchestrationIdReusePolicy", { replaceableStatus });
      return hub.call("startInstance", { instanceId, name: "echoes", input: json(7), orchestrationIdReusePolicy });
    };
    await assert.rejects(replace(Status.FAILED), { code: Code.ALREADY_EXISTS });
    await assert.rejects(replace(Status.RUNNING), { code: Code.INVALID_ARGUMENT, details: /^Invalid reusable statuses: cannot exclude 'Terminated'/ });
    await replace(Status.RUNNING, Status.TERMINATED);
    assert.equal(await hub.result(instanceId), 7);
  },

  async "an unknown instance has no state and no history"(hub) {
    const reads = ["getInstance", "waitForInstanceStart", "waitForInstanceCompletion"].map((method) => hub.call(method, { instanceId: "nobody" }));
    assert.deepEqual((await Promise.all(reads)).map((answer) => answer.exists), [false, false, false]);
    for (const method of ["streamInstanceHistory", "rewindInstance", "restartInstance"]) {
      await assert.rejects(hub.call(method, { instanceId: "nobody" }), { code: Code.NOT_FOUND }, method);
    }
    await assert.rejects(hub.raise("nobody", "go"), { code: Code.NOT_FOUND });
  },

  async "the state has payloads only on request"(hub) {
    await hub.worker();
    const id = await hub.start("doubles", 4, { tags: { team: "red" } });
    const full = await hub.ended(id);
    assert.deepEqual([full.name, full.serializedInput, full.serializedOutput, { ...full.tags }], ["doubles", "4", "8", { team: "red" }]);
    const bare = await hub.client.getOrchestrationState(id, false);
    assert.deepEqual([bare.serializedInput, bare.serializedOutput], [undefined, undefined]);
  },

  async "a wait that gives up does not disturb the next one"(hub) {
    await hub.worker();
    const id = await hub.running("waits");
    await assert.rejects(hub.client.waitForOrchestrationCompletion(id, true, 0.1), /timeout|timed out/i);
    const [result] = await Promise.all([hub.result(id), hub.raise(id, "go", 1)]);
    assert.equal(result, 1);
  },

  async "task hubs share neither IDs nor workers"(hub) {
    const other = new Hub();
    try {
      await hub.worker();
      await other.start("echoes", 1, { instanceId: "a" });
      assert.equal(await hub.run("echoes", 2, { instanceId: "a" }), 2);
      assert.equal(await other.status("a"), "PENDING");
    } finally {
      other.close();
    }
  },

  async "CreateTaskHub empties a task hub only on request"(hub) {
    await hub.worker();
    const id = await hub.running("waits");
    await hub.call("createTaskHub");
    assert.equal(await hub.status(id), "RUNNING");
    await hub.call("createTaskHub", { recreateIfExists: true });
    assert.equal(await hub.state(id), undefined);
    assert.equal(await hub.run("doubles", 1), 2);
  },

  async "DeleteTaskHub deletes instances and entities"(hub) {
    await hub.worker();
    await hub.run("callsCounter", ["a", "add", 1], { instanceId: "a" });
    await hub.call("deleteTaskHub");
    assert.equal(await hub.state("a"), undefined);
    assert.equal((await hub.call("getEntity", { instanceId: "@counter@a" })).exists, false);
  },
};
