// Query, list and purge.
import assert from "node:assert/strict";
import { PurgeInstanceCriteria } from "@microsoft/durabletask-js";
import { counter } from "../code.js";
import { Code, control, Status } from "../hub.js";
import { message, text } from "../protocol.js";

// populate completes a3, a2 and a1, fails b1 and leaves b2 running, in this order. It also makes an entity.
async function populate(hub) {
  await hub.worker();
  for (const instanceId of ["a3", "a2", "a1"]) await hub.run("callsCounter", ["a", "add", 1], { instanceId });
  await hub.ended(await hub.start("fails", "no", { instanceId: "b1" }), "FAILED");
  await hub.running("waits", null, { instanceId: "b2" });
}

const query = (hub, filter) => Array.fromAsync(hub.client.getAllInstances(filter));
const ids = async (hub, filter) => (await query(hub, filter)).map((s) => s.instanceId).sort();
const timeOf = async (hub, instanceId, field) => message("Timestamp", (await hub.call("getInstance", { instanceId })).orchestrationstate[field]);

export const cases = {
  async "a query filters and pages, and leaves entities out"(hub) {
    await populate(hub);
    const pages = await Array.fromAsync(hub.client.getAllInstances({ pageSize: 2 }).asPages());
    assert.ok(pages.every((page) => page.values.length <= 2));
    assert.deepEqual(pages.flatMap((page) => page.values.map((s) => s.instanceId)).sort(), ["a1", "a2", "a3", "b1", "b2"]);
    assert.deepEqual(await ids(hub, { statuses: [Status.FAILED, Status.RUNNING] }), ["b1", "b2"]);
    assert.deepEqual(await ids(hub, { instanceIdPrefix: "a" }), ["a1", "a2", "a3"]);
    for (const fetchInputsAndOutputs of [true, false]) {
      const [found] = await query(hub, { instanceIdPrefix: "a2", fetchInputsAndOutputs });
      assert.equal(found.serializedOutput, fetchInputsAndOutputs ? "2" : undefined);
    }
    const between = { createdTimeFrom: await timeOf(hub, "a2", "createdtimestamp"), createdTimeTo: await timeOf(hub, "b1", "createdtimestamp") };
    const found = await hub.call("queryInstances", { query: message("InstanceQuery", between) });
    assert.deepEqual(found.orchestrationstateList.map((s) => s.instanceid).sort(), ["a1", "a2"]);
  },

  async "ListInstanceIds lists ended instances in the order of their end"(hub) {
    await populate(hub);
    const first = await hub.client.listInstanceIds({ pageSize: 3 });
    const second = await hub.client.listInstanceIds({ pageSize: 3, lastInstanceKey: first.continuationToken });
    assert.deepEqual([first.values, second.values, second.hasMoreResults], [["a3", "a2", "a1"], ["b1"], false]);
    assert.deepEqual((await hub.client.listInstanceIds({ runtimeStatus: [Status.FAILED] })).values, ["b1"]);
    const between = await hub.call("listInstanceIds", {
      completedTimeFrom: await timeOf(hub, "a2", "completedtimestamp"),
      completedTimeTo: await timeOf(hub, "b1", "completedtimestamp"),
      lastInstanceKey: text(""),
    });
    assert.deepEqual(between.instanceidsList, ["a2", "a1"]);
  },

  async "purge deletes ended instances by ID, batch and filter"(hub) {
    await populate(hub);
    const purge = async (what) => (await hub.client.purgeOrchestration(what)).deletedInstanceCount;
    assert.deepEqual([await purge("a1"), await purge("a1"), await purge("b2")], [1, 0, 0]);
    const instanceBatch = message("InstanceBatch", { instanceIds: ["a2", "b2", "nobody"] });
    assert.deepEqual(await hub.call("purgeInstances", { instanceBatch }), { deletedinstancecount: 1, iscomplete: { value: true } });
    const failed = new PurgeInstanceCriteria();
    failed.setCreatedTimeFrom(new Date(0));
    failed.setRuntimeStatusList([Status.FAILED]);
    assert.equal(await purge(failed), 1);
    assert.deepEqual(await ids(hub), ["a3", "b2"]);
    assert.equal(await purge("@counter@a"), 1);
    assert.equal(await hub.client.getEntity(counter("a")), undefined);
  },

  async "a canceled instance is terminated for an SDK that lacks the status"(hub) {
    await hub.worker();
    for (const instanceId of ["a", "b"]) {
      await hub.running("waits", null, { instanceId });
      await control(`cancel/${hub.name}/${instanceId}`);
      assert.match((await hub.ended(instanceId, "TERMINATED")).failureDetails.message, /^canceled/);
    }
    assert.equal(await hub.status("a"), "TERMINATED");
    assert.equal((await hub.client.waitForOrchestrationStart("a")).runtimeStatus, Status.TERMINATED);
    assert.deepEqual((await query(hub)).map((s) => s.runtimeStatus), [Status.TERMINATED, Status.TERMINATED]);
    assert.deepEqual(await ids(hub, { statuses: [Status.TERMINATED] }), ["a", "b"]);
    assert.deepEqual((await hub.client.listInstanceIds({ runtimeStatus: [Status.TERMINATED] })).values, ["a", "b"]);
    assert.match((await hub.events("a")).at(-1).orchestrationStatus, /TERMINATED/);

    // Later releases of the SDK have the status, and reuse policies. Their requests name it where they mean it.
    const canceled = 4;
    const { orchestrationstateList } = await hub.call("queryInstances", { query: message("InstanceQuery", { runtimeStatus: [canceled] }) });
    assert.deepEqual(orchestrationstateList.map((s) => s.orchestrationstatus), [canceled, canceled]);
    const replace = (status) =>
      hub.call("startInstance", {
        instanceId: "b",
        name: "echoes",
        orchestrationIdReusePolicy: message("OrchestrationIdReusePolicy", { replaceableStatus: [status] }),
      });
    await assert.rejects(replace(Status.TERMINATED), { code: Code.ALREADY_EXISTS });
    await replace(canceled);
    await hub.ended("b");

    const terminated = new PurgeInstanceCriteria();
    terminated.setCreatedTimeFrom(new Date(0));
    terminated.setRuntimeStatusList([Status.TERMINATED]);
    assert.equal((await hub.client.purgeOrchestration(terminated)).deletedInstanceCount, 1);
  },

  async "only a recursive purge deletes children"(hub) {
    await hub.worker();
    for (const recursive of [true, false]) {
      await hub.run("callsChild", { name: "echoes", instanceId: "child" }, { instanceId: "parent" });
      assert.equal((await hub.client.purgeOrchestration("parent", { recursive })).deletedInstanceCount, recursive ? 2 : 1);
      assert.deepEqual(await ids(hub), recursive ? [] : ["child"]);
    }
  },
};
