import assert from "node:assert/strict";
import { after, test } from "node:test";
import { DevNode } from "@reprise-run/durabletask/testing";
import { Approval, Checkout, registerCheckout } from "./checkout.ts";
import { Mock } from "./mock.ts";
import { Shop } from "./shop.ts";

const mock = new Mock();
const shop = new Shop(await mock.listen(0));
const { ledger } = mock.shop;

const node = await DevNode.start();
after(async () => {
  await node.stop();
  mock.server.close();
});
await node.startWorker((worker) => registerCheckout(worker, shop));
const { client } = node;

function buy(id: string, cents = 9000) {
  return client.start(Checkout, id, { id, cents }, { join: true });
}

test("an order is paid once, however often it is placed", async () => {
  const run = await buy("twice");
  await client.raise(run.id, Approval, true);
  const receipt = await run.result();
  assert.deepEqual(await (await buy("twice")).result(), receipt);
  assert.deepEqual(ledger.get(run.id), ["charge", "reserve", "ship"]);
});

test("a declined card releases the goods", async () => {
  const run = await buy("declined", 200_000);
  await assert.rejects(run.result(), /the card was declined/);
  assert.deepEqual(ledger.get(run.id), []);
});

test("an order that is not approved is refunded", async () => {
  const run = await buy("refused");
  await client.raise(run.id, Approval, false);
  await assert.rejects(run.result(), /not approved/);
  assert.deepEqual(ledger.get(run.id), []);
});

test("a shipment whose answer is lost is recalled", async () => {
  mock.shop.beforeAnswer = (action, order) => {
    if (action === "ship" && order === "lost") throw new Error("the connection breaks");
  };
  const run = await buy("lost");
  await client.raise(run.id, Approval, true);
  await assert.rejects(run.result(), { status: "Failed" });
  assert.deepEqual(ledger.get(run.id), []);
});

test("an order that is canceled during its charge is refunded", async () => {
  mock.shop.beforeAnswer = async (action, order) => {
    if (action === "charge" && order === "canceled") await node.command("cancel", order);
  };
  const run = await buy("canceled");
  await assert.rejects(run.result(), { status: "Canceled" });
  assert.deepEqual(ledger.get(run.id), []);
});
