// Asks the agent, and shows its answer as it is made: node ask.ts acme "Please refund order 7"
import { randomUUID } from "node:crypto";
import { createInterface } from "node:readline";
import { Client } from "@reprise-run/sdk";
import { ask, decide, Output, type Part } from "./agent.ts";

const [tenant, question] = process.argv.slice(2);
if (!tenant || !question) {
  console.error('usage: node ask.ts TENANT "Please refund order 7"');
  process.exit(2);
}

function shown({ kind, text }: Part): string {
  return { text, tool: `\n  [${text}]\n`, approval: `\nApprove ${text}? (y/n) ` }[kind];
}

await using client = new Client();
using keyboard = createInterface({ input: process.stdin, terminal: false });
const lines: AsyncIterator<string, undefined> = keyboard[Symbol.asyncIterator]();
const decided = new Set<string>();

const id = await ask(client, tenant, randomUUID().slice(0, 8), question);
const reader = client.read(id, Output);
for await (const change of reader) {
  if (change.retract) {
    console.clear();
    process.stdout.write(reader.values.map(shown).join(""));
    continue;
  }
  const part = change.value;
  process.stdout.write(shown(part));
  if (part.kind === "approval" && !decided.has(part.id)) {
    decided.add(part.id);
    await decide(client, id, part.id, (await lines.next()).value?.trim() === "y");
  }
}
const { status } = await client.status(id);
console.log(`\n\n${id}: ${status}`);
process.exitCode = status === "Completed" ? 0 : 1;
