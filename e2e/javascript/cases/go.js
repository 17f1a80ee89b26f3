// Go and JavaScript call each other. The Go side is in gocode_test.go.
import assert from "node:assert/strict";
import { EntityInstanceId, whenAll } from "@microsoft/durabletask-js";
import { counter } from "../code.js";
import { range } from "../hub.js";

const goCounter = new EntityInstanceId("go.counter", "a");

export const cases = {
  async "JavaScript calls an activity, a child and an entity in Go"(hub) {
    await hub.worker({
      async *main(ctx) {
        ctx.entities.signalEntity(goCounter, "add", 3);
        return yield whenAll([ctx.callActivity("go.double", 1), ctx.callSubOrchestrator("go.child", 2), ctx.entities.callEntity(goCounter, "add", 4)]);
      },
    });
    assert.deepEqual(await hub.run("main"), [2, 4, 7]);
  },

  async "Go calls an activity, a child and an entity in JavaScript, before a worker is there"(hub) {
    const id = await hub.running("go.calls", 5);
    await hub.worker();
    assert.deepEqual(await hub.result(id), [10, 12, 5]);
  },

  async "errors travel between Go and JavaScript"(hub) {
    await hub.worker({
      async *main(ctx) {
        yield ctx.callActivity("go.refuse", "sold out");
      },
    });
    assert.match((await hub.ended(await hub.start("main"), "FAILED")).failureDetails.message, /sold out/);
    assert.deepEqual((await hub.run("go.catches", "closed")).map((error) => error.includes("closed")), [true, true, true]);
  },

  async "a time limit ends a child in JavaScript, and until then the SDK notices nothing of it"(hub) {
    await hub.worker({
      async *main(ctx, seconds) {
        const doubled = yield ctx.callActivity("double", 1);
        yield ctx.createTimer(seconds === 1 ? 3600 : 0);
        const section = yield ctx.entities.lockEntities(counter("a"));
        const sum = yield ctx.entities.callEntity(counter("a"), "add", doubled);
        section.release();
        return yield ctx.callSubOrchestrator("doubles", sum);
      },
    });
    assert.deepEqual([await hub.run("go.limits", 1), await hub.run("go.limits", 3600)], [-1, 4]);
  },

  async "Go and JavaScript lock each other's entities"(hub) {
    await hub.worker({
      async *main(ctx, n) {
        yield ctx.entities.lockEntities(goCounter, counter("a"));
        return [yield ctx.entities.callEntity(goCounter, "add", n), yield ctx.entities.callEntity(counter("a"), "add", -n)];
      },
    });
    const sums = await Promise.all(range(6).map((i) => hub.run(i % 2 ? "main" : "go.locks", 1)));
    assert.deepEqual(sums.sort(), range(6).map((i) => [i + 1, -i - 1]));
  },
};
