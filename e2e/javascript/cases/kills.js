// Nodes die while instances are in the middle of something.
import assert from "node:assert/strict";
import { counter } from "../code.js";
import { anyNode, control, nodes, range, until } from "../hub.js";

// across lets instances wait for an activity, a child, a lock, an event and a resume. It calls
// kill, and checks that they end well. The one worker begins on the first node and must
// reconnect by itself.
async function across(hub, kill) {
  const killed = Promise.withResolvers();
  const working = new Set();
  const code = {
    async double(_, n) {
      working.add(n);
      await killed.promise;
      return 2 * n;
    },
    async *main(ctx, n) {
      const own = counter(`k${n}`);
      const lock = yield ctx.entities.lockEntities(own);
      yield ctx.entities.callEntity(own, "append", 1);
      const doubled = yield ctx.callSubOrchestrator("doubles", n, { instanceId: `child${n}` });
      yield ctx.entities.callEntity(own, "append", 2);
      lock.release();
      return [doubled, yield ctx.waitForExternalEvent("item"), yield ctx.waitForExternalEvent("item")];
    },
  };
  // Without the option, gRPC would prefer a node to which another case has a connection.
  const options = { hostAddress: anyNode, options: { "grpc.use_local_subchannel_pool": 1 } };
  await hub.worker(code, options);
  hub.client = hub.connect(options);
  const each = (f) => Promise.all(range(12).map((n) => f(`main${n}`, n)));
  await each((instanceId, n) => hub.start("main", n, { instanceId }));
  await until(() => working.size === 12);
  await each(async (id, n) => {
    await hub.raise(id, "item", "before");
    await hub.client.signalEntity(counter(`k${n}`), "append", 3);
    if (n % 2) await hub.client.suspendOrchestration(id);
  });

  await kill();
  await control("ready");
  killed.resolve();

  await each(async (id, n) => {
    assert.equal(await hub.status(id), n % 2 ? "SUSPENDED" : "RUNNING");
    await hub.raise(id, "item", "after");
    await hub.client.resumeOrchestration(id);
    assert.deepEqual(await hub.result(id), [2 * n, "before", "after"]);
    assert.equal((await hub.events(`child${n}`, "TaskCompleted")).length, 1);
    await hub.entity(counter(`k${n}`), 123);
  });
}

export const killingCases = {
  "the worker and the client move on when their node is killed": (hub) => across(hub, () => control(`kill/${nodes[0]}`)),

  "everything continues after all nodes are killed": (hub) =>
    across(hub, async () => {
      for (const action of ["kill", "start"]) await Promise.all(nodes.map((node) => control(`${action}/${node}`)));
    }),
};
