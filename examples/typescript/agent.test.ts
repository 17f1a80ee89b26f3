import assert from "node:assert/strict";
import { once } from "node:events";
import { after, test } from "node:test";
import { DevNode } from "@reprise-run/durabletask/testing";
import { ask, decide, Output, register } from "./agent.ts";
import { Mock } from "./mock.ts";
import { Provider } from "./provider.ts";

const mock = new Mock();
mock.pace = () => undefined;
const provider = new Provider(await mock.listen(0));

const node = await DevNode.start();
after(async () => {
  await node.stop();
  mock.server.close();
});
await node.command("queue", "set", "agent.runs", "--per-key", "3");
await node.startWorker((worker) => register(worker, provider));

/** Runs the agent, answers each approval, and returns all that it has said. */
async function converse(run: string, question: string, yes = true, onRead?: () => void): Promise<string> {
  const id = await ask(node.client, "acme", run, question);
  const reader = node.client.read(id, Output);
  for await (const change of reader) {
    if (change.retract) continue;
    if (change.value.kind === "approval") await decide(node.client, id, change.value.id, yes);
    if (change.value.kind === "text") onRead?.();
  }
  assert.equal(reader.status, "Completed");
  return reader.values.map((part) => (part.kind === "text" ? part.text : `[${part.text}]`)).join("");
}

test("an order is refunded only after an approval", async () => {
  assert.match(await converse("no", "Refund order 42", false), /a person has refused it.*changed nothing/);
  assert.match(await converse("yes", "Refund order 7"), /Order 7 is refunded/);
  assert.deepEqual([...mock.refunds.values()], ["7"]);
});

test("the model learns that a tool has failed", async () => {
  assert.match(await converse("unknown", "Where is order 8?"), /there is no order 8.*changed nothing/);
});

test("a cancellation during an approval ends the run", async () => {
  const id = await ask(node.client, "acme", "canceled", "Refund order 42");
  const reader = node.client.read(id, Output);
  for await (const change of reader) {
    if (!change.retract && change.value.kind === "approval") await node.command("cancel", id);
  }
  assert.equal(reader.status, "Canceled");
});

test("half an answer is taken back", async () => {
  const read = new EventTarget();
  mock.pace = async (said) => {
    if (said === "") return;
    mock.pace = () => undefined;
    await once(read, "text");
    throw new Error("the connection breaks");
  };
  const said = await converse("broken", "Hello", true, () => read.dispatchEvent(new Event("text")));
  assert.match(said, /^\[Hello\](All right|Thank you for waiting|Here is where we are)\. Which order is that about\? Try order 7 or order 42\.$/);
});
