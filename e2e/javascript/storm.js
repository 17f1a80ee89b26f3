// A worker process of TestStorm. The argument is the number of the node that it prefers.
import { TaskHubGrpcWorker, whenAll } from "@microsoft/durabletask-js";
import { counter, register } from "./code.js";

const nodes = process.env.NODES.split(",");
nodes.push(...nodes.splice(0, Number(process.argv[2])));

// The SDK logs an error for each answer that a killed node did not take; a few are enough.
let errors = 0;
const logger = { error: (line) => ++errors <= 3 && console.error(line), warn() {}, info() {}, debug() {} };

const worker = new TaskHubGrpcWorker({ hostAddress: `ipv4:${nodes}`, logger });
register(worker, {
  async *storm(ctx, n) {
    const first = yield ctx.callActivity("double", n);
    const parts = yield whenAll([
      ctx.callActivity("double", first + 1),
      ctx.callActivity("go.double", first + 2),
      ctx.callSubOrchestrator("doubles", first + 3, { instanceId: `${ctx.instanceId}-child` }),
    ]);
    yield ctx.createTimer(0.05);
    return [...parts, yield ctx.entities.callEntity(counter(ctx.instanceId), "add", n)];
  },
});
await worker.start();

// The input ends when the test does, even if it is killed.
process.stdin.on("end", () => process.exit()).resume();
