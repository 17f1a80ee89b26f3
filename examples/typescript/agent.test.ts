import assert from "node:assert/strict";
import { test } from "node:test";
import { TestNode } from "@reprise-run/sdk/testing";
import { Agent, Ask, ask, decide, Output, registerAgent, UseTool } from "./agent.ts";
import { mockModel } from "./model.ts";
import { Shop } from "./shop.ts";

function newNode(shop = new Shop()): TestNode {
  const node = new TestNode();
  registerAgent(node, mockModel(0), shop);
  return node;
}

/** Runs the agent, answers each approval unless yes is undefined, and returns all that it has said. */
async function converse({ client }: TestNode, run: string, question: string, yes?: boolean): Promise<string> {
  const id = await ask(client, "acme", run, question);
  const reader = client.read(id, Output);
  for await (const change of reader) {
    if (!change.retract && change.value.kind === "approval" && yes !== undefined) await decide(client, id, change.value.id, yes);
  }
  await client.result(Agent, id);
  return reader.values.map((part) => (part.kind === "text" ? part.text : `[${part.text}]`)).join("");
}

test("an order is refunded only after an approval", async () => {
  const shop = new Shop();
  await using node = newNode(shop);
  assert.match(await converse(node, "no", "Refund order 42", false), /a person has refused it.*changed nothing/);
  assert.match(await converse(node, "yes", "Refund order 7", true), /Order 7 is refunded/);
  assert.deepEqual([...shop.refunds.values()], ["7"]);
});

test("an approval expires after three days", async () => {
  await using node = newNode();
  assert.match(await converse(node, "late", "Refund order 7"), /nobody has approved it in time/);
});

test("the model learns that a tool has failed", async () => {
  await using node = newNode();
  assert.match(await converse(node, "missing", "Where is order 8?"), /there is no order 8.*changed nothing/);
  node.fake(UseTool, () => {
    throw new Error("the connection breaks");
  });
  assert.match(await converse(node, "broken", "Where is order 7?"), /cannot tell whether that has worked/);
});

test("a cancellation during an approval ends the run", async () => {
  await using node = newNode();
  const id = await ask(node.client, "acme", "canceled", "Refund order 42");
  await node.sleep("1h");
  await node.client.cancel(id);
  await assert.rejects(node.client.result(Agent, id), { status: "Canceled" });
});

test("half an answer is taken back", async () => {
  await using node = newNode();
  node.fake(Ask, async (attempt) => {
    await Output.write(attempt, { kind: "text", text: `Try ${attempt.number}.` });
    await node.sleep("1s", attempt);
    if (attempt.number === 1) throw new Error("the connection breaks");
    return { role: "model", text: "Done." } as const;
  });
  assert.equal(await converse(node, "broken", "Hello"), "Try 2.");
});
