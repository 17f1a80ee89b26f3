// IDs and texts that come from users' data.
import assert from "node:assert/strict";
import { setTimeout as pause } from "node:timers/promises";
import { RetryPolicy, whenAll } from "@microsoft/durabletask-js";
import { counter } from "../code.js";
import { Code, control, until } from "../hub.js";

// It ends in half an emoji, which the SDK sends as three bytes that are not UTF-8.
const cut = "Zoë 😀".slice(0, 5);

// caught returns an orchestrator that returns the error of a task, after one more step.
const caught = (task) =>
  async function* (ctx) {
    try {
      yield task(ctx);
    } catch (error) {
      return yield ctx.callActivity("same", error.message);
    }
  };

export const cases = {
  async "data: the code catches a call with an invalid ID"(hub) {
    const retry = new RetryPolicy({ maxNumberOfAttempts: 3, firstRetryIntervalInMilliseconds: 10 });
    const calls = [
      [/"orders\/1" has the character '\/'/, (ctx) => ctx.callSubOrchestrator("echoes", 1, { instanceId: "orders/1" })],
      [/"orders\/2"/, (ctx) => ctx.callSubOrchestrator("echoes", 1, { instanceId: "orders/2", retry })],
      [/"orders\/3"/, (ctx) => whenAll(["orders-3", "orders/3"].map((instanceId) => ctx.callSubOrchestrator("echoes", 1, { instanceId })))],
      [/"Zoë \?\?\?"/, (ctx) => ctx.callSubOrchestrator("echoes", 1, { instanceId: cut })],
      [/"@counter@a\/b"/, (ctx) => ctx.entities.callEntity(counter("a/b"), "add", 1)],
      [/"@counter@Zoë \?\?\?"/, (ctx) => ctx.entities.callEntity(counter(cut), "add", 1)],
      [/tags of/, (ctx) => ctx.callActivity("double", 1, { tags: { note: "x".repeat(20_000) } })],
    ];
    await hub.worker(Object.fromEntries(calls.map(([, task], i) => [`call${i}`, caught(task)])));
    for (const [i, [want]] of calls.entries()) assert.match(await hub.run(`call${i}`), want);
  },

  async "data: a signal, an event or a lock with an invalid ID fails the orchestration"(hub) {
    await hub.worker({
      async *signals(ctx) {
        ctx.entities.signalEntity(counter("a/b"), "add", 1);
      },
      async *sends(ctx) {
        ctx.sendEvent("a/b", "go", 1);
        yield ctx.waitForExternalEvent("never");
      },
      async *locks(ctx) {
        yield ctx.entities.lockEntities(counter("a"), counter("a/b"));
      },
    });
    for (const name of ["signals", "sends", "locks"]) {
      assert.match((await hub.ended(await hub.start(name), "FAILED")).failureDetails.message, /a\/b" has the character/, name);
    }
    assert.equal(await hub.run("callsCounter", ["a", "add", 1]), 1);
  },

  async "data: an entity that sends to an invalid ID fails that operation, and goes on"(hub) {
    for (const [operation, input] of [["append", 1], ["forward", { key: "a/b" }], ["forward", { key: "b" }], ["forward", { key: cut }], ["append", 2]]) {
      await hub.client.signalEntity(counter("a"), operation, input);
    }
    await hub.worker({ main: caught((ctx) => ctx.entities.callEntity(counter("a"), "forward", { key: "a/b" })) });
    assert.match(await hub.run("main"), /signal an entity: entity ID "@counter@a\/b"/);
    assert.equal(await hub.run("callsCounter", ["a", "append", 3]), 123);
    await hub.entity(counter("b"), 1);
  },

  async "data: after a decision, a rewind repeats a call whose ID the code has repaired"(hub) {
    let instanceId = "orders/1";
    await hub.worker({
      async *main(ctx) {
        return yield ctx.callSubOrchestrator("doubles", yield ctx.callActivity("double", 1), { instanceId });
      },
    });
    const id = await hub.start("main");
    await hub.ended(id, "FAILED");
    instanceId = "orders-1";
    await hub.client.rewindInstance(id, "repaired");
    await until(async () => /--ignore doubles/.test(await control(`why/${hub.name}/${id}`)));
    await control(`rewind/${hub.name}/${id}?ignore=doubles`);
    assert.equal(await hub.result(id), 4);
  },

  async "data: an error that is cut within a character is recorded"(hub) {
    let runs = 0;
    await hub.worker({
      breaks() {
        runs++;
        throw new Error(cut, { cause: new Error(cut) });
      },
      activity: caught((ctx) => ctx.callActivity("breaks")),
      child: caught((ctx) => ctx.callSubOrchestrator("fails", cut)),
      entity: caught((ctx) => ctx.entities.callEntity(counter("a"), "spoil", cut)),
    });
    for (const name of ["activity", "child", "entity"]) assert.match(await hub.run(name), /Zoë \?\?\?/, name);
    assert.equal(runs, 1);
    const { failureDetails } = await hub.ended(await hub.start("fails", cut), "FAILED");
    assert.equal(failureDetails.message, "Zoë ???");
    assert.match(failureDetails.stackTrace, /^RangeError: Zoë /);
  },

  async "data: a value that is cut within a character stays the same, and a tag is repaired"(hub) {
    await hub.worker({
      async *main(ctx, input) {
        ctx.setCustomStatus(input);
        const result = yield ctx.callActivity("same", input, { tags: { [cut]: cut } });
        return yield ctx.callSubOrchestrator("echoes", result, { instanceId: "child", tags: { name: cut } });
      },
    });
    const state = await hub.ended(await hub.start("main", cut));
    assert.deepEqual([state.serializedOutput, state.serializedCustomStatus].map((text) => JSON.parse(text)), [cut, cut]);
    assert.deepEqual((await hub.state("child")).tags, { name: "Zoë ???" });
  },

  async "data: a client hears which of its texts is cut within a character"(hub) {
    const refused = (field) => ({ code: Code.INVALID_ARGUMENT, details: new RegExp(`in the field ${field} is not UTF-8`) });
    await assert.rejects(hub.start("echoes", 1, { instanceId: cut }), refused("instance_id"));
    await assert.rejects(hub.start("echoes", 1, { tags: { name: cut } }), refused("tags"));
    await assert.rejects(hub.raise("a", cut), refused("name"));
    await assert.rejects(hub.client.signalEntity(counter(cut), "add", 1), refused("instance_id"));
  },

  async "data: a wait may come before the start"(hub) {
    await hub.worker();
    const waits = [hub.client.waitForOrchestrationStart("late"), hub.result("late")];
    await pause(200); // so that the waits find no instance
    await hub.start("doubles", 2, { instanceId: "late" });
    const [started, result] = await Promise.all(waits);
    assert.deepEqual([started?.name, result], ["doubles", 4]);
  },
};
