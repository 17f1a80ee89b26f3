// Terminate, suspend, rewind and restart.
import assert from "node:assert/strict";
import { RetryPolicy, terminateOptions, whenAll } from "@microsoft/durabletask-js";
import { counter } from "../code.js";
import { Code, control, range, until } from "../hub.js";
import { message } from "../protocol.js";

const executionOf = async (hub, instanceId) => (await hub.call("getInstance", { instanceId })).orchestrationstate.executionid.value;

// family starts the instances "parent", "ended", "child" and "grandchild".
async function family(hub) {
  await hub.worker({
    async *parent(ctx) {
      yield ctx.callSubOrchestrator("echoes", 1, { instanceId: "ended" });
      yield ctx.callSubOrchestrator("callsChild", { name: "waits", instanceId: "grandchild" }, { instanceId: "child" });
    },
  });
  await hub.start("parent", null, { instanceId: "parent" });
  await hub.reaches("grandchild", "RUNNING");
}

// failedChild lets the instance "parent" fail because of its "child", and then removes the cause.
async function failedChild(hub) {
  let broken = true;
  await hub.worker({ double: (_, n) => (broken ? assert.fail("broken") : 2 * n) });
  await hub.start("callsChild", { name: "doubles", input: 4, instanceId: "child" }, { instanceId: "parent" });
  await hub.ended("parent", "FAILED");
  broken = false;
}

export const cases = {
  async "terminate sets the output, once"(hub) {
    await hub.worker();
    const id = await hub.running("waits");
    for (const why of ["first", "second"]) {
      await hub.client.terminateOrchestration(id, { why });
      assert.equal((await hub.ended(id, "TERMINATED")).serializedOutput, '{"why":"first"}');
    }
    assert.deepEqual((await hub.events(id)).slice(-2).map((e) => e.type), ["ExecutionTerminated", "ExecutionCompleted"]);
  },

  async "a recursive terminate ends the descendants that still run"(hub) {
    await family(hub);
    await hub.client.terminateOrchestration("parent", terminateOptions({ recursive: true }));
    for (const id of ["parent", "child", "grandchild"]) await hub.ended(id, "TERMINATED");
    await hub.ended("ended");
  },

  async "a plain terminate fails the parent and leaves the children"(hub) {
    await family(hub);
    await hub.client.terminateOrchestration("child");
    await hub.ended("parent", "FAILED");
    assert.equal((await hub.events("parent", "SubOrchestrationInstanceFailed")).length, 1);
    await hub.raise("grandchild", "go", 1);
    assert.equal(await hub.result("grandchild"), 1);
    await hub.ended("child", "TERMINATED");
  },

  async "SkipGracefulOrchestrationTerminations returns what it has left alone"(hub) {
    await hub.worker({
      async *locks(ctx) {
        yield ctx.entities.lockEntities(counter("a"));
        ctx.setCustomStatus("locked");
        yield ctx.waitForExternalEvent("go");
      },
    });
    await hub.running("waits", null, { instanceId: "open" });
    await hub.run("echoes", 1, { instanceId: "ended" });
    await hub.start("locks", null, { instanceId: "locks" });
    await until(async () => (await hub.state("locks")).serializedCustomStatus);
    const instanceBatch = message("InstanceBatch", { instanceIds: ["ended", "locks", "nobody", "open"] });
    const left = await hub.call("skipGracefulOrchestrationTerminations", { instanceBatch });
    assert.deepEqual(left.unterminatedinstanceidsList.sort(), ["ended", "locks", "nobody"]);
    await hub.ended("open", "TERMINATED");
  },

  async "suspend and resume show at once, and events wait in order"(hub) {
    await hub.worker();
    const id = await hub.running("collects", 4);
    await hub.client.resumeOrchestration(id);
    await hub.client.suspendOrchestration(id);
    assert.equal(await hub.status(id), "SUSPENDED");
    for (const n of range(3)) await hub.raise(id, "item", n);
    await hub.client.resumeOrchestration(id);
    assert.equal(await hub.status(id), "RUNNING");
    await hub.raise(id, "item", 3);
    assert.deepEqual(await hub.result(id), range(4));
    await hub.client.suspendOrchestration(id);
    assert.equal(await hub.status(id), "COMPLETED");
    const types = (await hub.events(id)).map((e) => e.type).filter((type) => /Suspended|Resumed|Raised/.test(type));
    assert.deepEqual(types, ["ExecutionSuspended", "ExecutionResumed", ...Array(4).fill("EventRaised")]);
  },

  async "an instance can be suspended before its first step"(hub) {
    const id = await hub.start("doubles", 2);
    await hub.client.suspendOrchestration(id);
    await hub.worker();
    await hub.run("doubles", 1);
    assert.equal(await hub.status(id), "SUSPENDED");
    await hub.client.resumeOrchestration(id);
    assert.equal(await hub.result(id), 4);
  },

  async "a suspended instance can be terminated"(hub) {
    await hub.worker();
    const id = await hub.running("waits");
    await hub.client.suspendOrchestration(id);
    await hub.raise(id, "go");
    await hub.client.terminateOrchestration(id);
    await hub.ended(id, "TERMINATED");
  },

  async "rewind repeats only what has failed, also twice"(hub) {
    const calls = { good: 0, bad: 0 };
    await hub.worker({
      good: () => ++calls.good,
      bad: () => (++calls.bad < 3 ? assert.fail("broken") : calls.bad),
      async *main(ctx) {
        return [yield ctx.callActivity("good"), yield ctx.callSubOrchestrator("echoes", 2), yield ctx.callActivity("bad")];
      },
    });
    const id = await hub.start("main");
    for (const _ of range(2)) {
      await hub.ended(id, "FAILED");
      const before = await executionOf(hub, id);
      await hub.client.rewindInstance(id, "repaired");
      assert.notEqual(await executionOf(hub, id), before);
    }
    assert.deepEqual(await hub.result(id), [1, 2, 3]);
    assert.equal((await hub.state(id)).failureDetails, undefined);
    await assert.rejects(hub.call("rewindInstance", { instanceId: id }), { code: Code.FAILED_PRECONDITION });
  },

  async "rewind of a fan-out keeps the results that came after the failure"(hub) {
    const calls = [0, 0, 0];
    await hub.worker({
      async work(ctx, n) {
        if (++calls[n] === 1 && n < 2) throw new Error("broken");
        if (calls[n] === 1) await until(async () => (await hub.events(ctx.orchestrationId, "TaskFailed")).length === 2);
        return calls[n];
      },
      async *main(ctx) {
        return yield whenAll(range(3).map((n) => ctx.callActivity("work", n)));
      },
    });
    const id = await hub.start("main");
    await hub.ended(id, "FAILED");
    await assert.rejects(hub.client.rewindInstance(id, "repaired"), /--run-again work/); // whenAll declares nothing
    await control(`rewind/${hub.name}/${id}?run-again=work`);
    assert.deepEqual(await hub.result(id), [2, 2, 1]);
  },

  async "rewind keeps events, timers and entity calls, if the orchestrator itself has failed"(hub) {
    let broken = true;
    await hub.worker({
      async *main(ctx) {
        yield ctx.createTimer(0);
        const sum = yield ctx.entities.callEntity(counter("a"), "add", 1);
        const data = yield ctx.waitForExternalEvent("go");
        if (broken) throw new Error("broken");
        return [sum, data];
      },
    });
    const id = await hub.start("main");
    await hub.raise(id, "go", 2);
    await hub.ended(id, "FAILED");
    broken = false;
    await hub.client.rewindInstance(id, "repaired");
    assert.deepEqual(await hub.result(id), [1, 2]);
  },

  async "rewind after the last retry tries once more"(hub) {
    let calls = 0;
    await hub.worker({
      work: () => (++calls < 3 ? assert.fail("broken") : calls),
      async *main(ctx) {
        return yield ctx.callActivity("work", null, { retry: new RetryPolicy({ maxNumberOfAttempts: 2, firstRetryIntervalInMilliseconds: 10 }) });
      },
    });
    const id = await hub.start("main");
    await hub.ended(id, "FAILED");
    await hub.client.rewindInstance(id, "repaired");
    assert.equal(await hub.result(id), 3);
  },

  async "rewind keeps the finished steps of a child that has no ID of its own"(hub) {
    const calls = { good: 0, bad: 0 };
    await hub.worker({
      good: () => ++calls.good,
      bad: () => (++calls.bad < 2 ? assert.fail("broken") : calls.bad),
      async *child(ctx) {
        return [yield ctx.callActivity("good"), yield ctx.callActivity("bad")];
      },
    });
    const id = await hub.start("callsChild", { name: "child" });
    await hub.ended(id, "FAILED");
    await hub.client.rewindInstance(id, "repaired");
    assert.deepEqual(await hub.result(id), [1, 2]);
  },

  async "rewind is refused after a failure under entity locks"(hub) {
    await hub.worker({
      async *main(ctx) {
        yield ctx.entities.lockEntities(counter("a"));
        yield ctx.callActivity("refuse", "no");
      },
    });
    const { instanceId } = await hub.ended(await hub.start("main"), "FAILED");
    await assert.rejects(hub.call("rewindInstance", { instanceId }), { code: Code.FAILED_PRECONDITION });
  },

  async "rewind reaches a failed child"(hub) {
    await failedChild(hub);
    await hub.client.rewindInstance("parent", "repaired");
    assert.deepEqual([await hub.result("parent"), await hub.result("child")], [8, 8]);
  },

  async "rewind starts a purged child again only if repeats are allowed"(hub) {
    await failedChild(hub);
    assert.equal((await hub.client.purgeOrchestration("child")).deletedInstanceCount, 1);
    await assert.rejects(hub.client.rewindInstance("parent", "repaired"), /"child" does not exist.*--allow-repeats/);
    await control(`allow-repeats/${hub.name}/parent`);
    assert.equal(await hub.result("parent"), 8);
  },

  async "restart keeps the name, input, version and tags"(hub) {
    await hub.worker({
      async *main(ctx, input) {
        return [input, ctx.version, yield ctx.waitForExternalEvent("go")];
      },
    });
    const finish = async (id, n) => {
      await hub.raise(id, "go", n);
      assert.deepEqual(await hub.result(id), ["in", "2", n]);
      assert.equal((await hub.state(id)).tags.team, "red");
    };
    const instanceId = await hub.running("main", "in", { version: "2", tags: { team: "red" } });
    await assert.rejects(hub.call("restartInstance", { instanceId }), { code: Code.FAILED_PRECONDITION });
    await finish(await hub.client.restartOrchestration(instanceId, true), 1);
    await finish(instanceId, 2);
    const before = await executionOf(hub, instanceId);
    assert.equal(await hub.client.restartOrchestration(instanceId), instanceId);
    await finish(instanceId, 3);
    assert.notEqual(await executionOf(hub, instanceId), before);
  },
};
