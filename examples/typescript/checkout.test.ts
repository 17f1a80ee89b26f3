import assert from "node:assert/strict";
import { after, test } from "node:test";
import { TestNode } from "@reprise-run/sdk/testing";
import { Approval, Checkout, registerCheckout, Ship } from "./checkout.ts";
import { Refused, Shop } from "./shop.ts";

const shop = new Shop();
const node = new TestNode();
after(() => node.stop());
registerCheckout(node, shop);
const { client } = node;

function buy(id: string, cents = 9000) {
  return client.start(Checkout, id, { id, cents }, { once: true });
}

test("an order is paid once, however often it is placed", async () => {
  const run = await buy("twice");
  await client.raise(run.id, Approval, true);
  const receipt = await run.result();
  assert.deepEqual(await (await buy("twice")).result(), receipt);
  assert.deepEqual(shop.ledger.get(run.id), ["charge", "reserve", "ship"]);
});

test("a declined card releases the goods", async () => {
  const run = await buy("declined", 200_000);
  await assert.rejects(run.result(), Refused);
  assert.deepEqual(shop.ledger.get(run.id), []);
});

test("an order that nobody approves is refunded", async () => {
  const run = await buy("forgotten");
  await assert.rejects(run.result(), /not approved/);
  assert.deepEqual(shop.ledger.get(run.id), []);
});

test("an order that is canceled is refunded", async () => {
  const run = await buy("canceled");
  await node.sleep("1h");
  await client.cancel(run.id);
  await assert.rejects(run.result(), { status: "Canceled" });
  assert.deepEqual(shop.ledger.get(run.id), []);
});

test("a shipment whose answer is lost is recalled", async () => {
  node.fake(Ship, ({ key }, order) => {
    shop.send("ship", order, key);
    throw new Error("the connection breaks");
  });
  const run = await buy("lost");
  await client.raise(run.id, Approval, true);
  await assert.rejects(run.result(), { status: "Failed" });
  assert.deepEqual(shop.ledger.get(run.id), []);
});
