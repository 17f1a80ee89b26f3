// What a coding agent does with "reprise mcp", through the official client. TestMCP starts the node and the two runs.
import assert from "node:assert/strict";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";

import { Client } from "@modelcontextprotocol/sdk/client/index.js";
import { StdioClientTransport } from "@modelcontextprotocol/sdk/client/stdio.js";
import { CallToolResultSchema } from "@modelcontextprotocol/sdk/types.js";
import { AjvJsonSchemaValidator } from "@modelcontextprotocol/sdk/validation/ajv";

interface Answer {
  code?: string;
  status?: string;
  input?: unknown;
  refusal?: string;
  instances?: { instanceId: string }[];
  chain?: { instanceId: string; cause: { state?: string; task?: number; lastFailure?: string } }[];
  plan?: { steps: { name: string; plan: string }[] };
}

function variable(name: string): string {
  return process.env[name] ?? assert.fail(`${name} is not set`);
}

/** Starts the server with the token of a role. */
async function connect(t: TestContext, role: string, ...flags: string[]): Promise<Client> {
  const agent = new Client({ name: "test", version: "1" });
  const args = ["mcp", "--address", variable("NODES"), "--token-file", join(variable("TOKENS"), role), ...flags];
  await agent.connect(new StdioClientTransport({ command: variable("REPRISE_BINARY"), args }));
  t.after(() => agent.close());
  return agent;
}

/** Calls a tool with arguments that fit its schema. */
async function call(agent: Client, name: string, args: Record<string, unknown>, fails = false): Promise<Answer> {
  const tool = (await agent.listTools()).tools.find((offered) => offered.name === name);
  assert.ok(tool, `${name} is not offered`);
  assert.equal(new AjvJsonSchemaValidator().getValidator(tool.inputSchema)(args).errorMessage, undefined);
  const { content, isError } = CallToolResultSchema.parse(await agent.callTool({ name, arguments: args }));
  assert.ok(content[0]?.type === "text");
  assert.equal(isError ?? false, fails, content[0].text);
  return JSON.parse(content[0].text) as Answer;
}

/** Repeats a call until its answer is the wanted one. The test runner limits the time. */
async function until(ask: () => Promise<Answer>, wanted: (answer: Answer) => boolean): Promise<Answer> {
  for (;;) {
    const answer = await ask();
    if (wanted(answer)) return answer;
    await sleep(20); // the node works in real time
  }
}

function completes(agent: Client, instanceId: string): Promise<Answer> {
  return until(() => call(agent, "get_instance", { instanceId }), (run) => run.status === "Completed");
}

test("without the flag, no change is offered", async (t) => {
  const agent = await connect(t, "operate");
  const { tools } = await agent.listTools();
  assert.ok(tools.some((tool) => tool.name === "why"));
  assert.deepEqual(tools.filter((tool) => !tool.annotations?.readOnlyHint), []);
  await assert.rejects(agent.callTool({ name: "rewind", arguments: { instanceId: "failed" } }), /unknown tool/);
  assert.equal((await call(agent, "get_instance", { instanceId: "failed" })).status, "Failed");
});

test("a reader's token is refused", async (t) => {
  const agent = await connect(t, "read", "--allow-changes");
  assert.equal((await call(agent, "rewind", { instanceId: "failed" }, true)).code, "denied");
  assert.equal((await call(agent, "get_instance", { instanceId: "failed" })).status, "Failed");
});

test("payloads need their flag", async (t) => {
  const [plain, trusted] = [await connect(t, "read"), await connect(t, "read", "--allow-payloads")];
  assert.equal((await call(plain, "get_instance", { instanceId: "failed" })).input, undefined);
  assert.equal((await call(trusted, "get_instance", { instanceId: "failed" })).input, "broken");
});

test("an agent finds why a run is stuck, and repairs it", async (t) => {
  const agent = await connect(t, "operate", "--allow-changes");
  const why = await until(() => call(agent, "why", { instanceId: "stuck" }), (a) => a.chain?.at(-1)?.cause.state === "backs-off");
  const last = why.chain?.at(-1);
  assert.match(last?.cause.lastFailure ?? "", /the carrier is down/);
  await call(agent, "retry_activity", { instanceId: last?.instanceId, taskId: last?.cause.task });
  await completes(agent, "stuck");
});

test("an agent finds a run that has failed, sees the plan, and rewinds it", async (t) => {
  const agent = await connect(t, "operate", "--allow-changes");
  const { instances } = await call(agent, "list_instances", { filter: { status: ["Failed"] } });
  assert.deepEqual(instances?.map((run) => run.instanceId), ["failed"]);
  const { refusal, plan } = await call(agent, "preview_change", { instanceId: "failed", action: "rewind" });
  assert.equal(refusal, undefined);
  assert.deepEqual(plan?.steps.map((step) => `${step.name}: ${step.plan}`), ["charge: keep", "ship: run"]);
  await call(agent, "rewind", { instanceId: "failed", reason: "the carrier is back" });
  await completes(agent, "failed");
});
