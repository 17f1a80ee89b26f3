import assert from "node:assert/strict";
import { test } from "node:test";
import { NoOpLogger, type OrchestrationContext, whenAny } from "@microsoft/durabletask-js";
import { Orchestrator } from "../src/index.ts";
import { DevNode } from "../src/testing.ts";

const Order = new Orchestrator<boolean, string>("order");
const logger = new NoOpLogger();

async function* order(o: OrchestrationContext) {
  const paid = o.callActivity("charge");
  yield whenAny([paid]);
  try {
    yield paid;
  } catch (error) {
    yield o.createTimer(0);
    throw error;
  }
  return "shipped";
}

test("the record of a repair does not park a rewind", { timeout: 60_000 }, async (t) => {
  const node = await DevNode.start();
  t.after(() => node.stop());
  let charges = 0;
  await node.startWorker((worker) => {
    worker.addOrchestrator(order);
    worker.addNamedActivity("charge", () => assert.ok(++charges > 1, "the bank is down"));
  }, { logger });
  await assert.rejects((await node.client.start(Order, "a", true)).result(), /the bank is down/);
  assert.match(await node.command("history", "a"), /durabletask.repaired: 1-1/);
  await node.command("rewind", "a");
  assert.equal(await node.client.result(Order, "a"), "shipped");
  assert.equal(charges, 2);
});
