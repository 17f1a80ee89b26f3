// The life of a host and its program, against a real node.
import assert from "node:assert/strict";
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempDisposable, writeFile } from "node:fs/promises";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { after, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import { Activity, Client, ExternalEvent, type Orchestration, Orchestrator, ResultPending, Saga, Stream, Worker } from "@reprise-run/sdk";
import { z } from "zod";
import { assertNamesLine, binary, startNode } from "./support.ts";

const node = await startNode();
after(() => node[Symbol.asyncDispose]());
const addresses = [node.address];

function startProgram(mode: string) {
  const program = spawn(process.execPath, [join(import.meta.dirname, "program.ts"), mode, node.address]);
  const log = text(program.stderr);
  return { program, log, closed: once(program, "close"), [Symbol.dispose]: () => void program.kill("SIGKILL") };
}

/** Makes a script the host, until it is disposed. */
async function scriptedHost(script: string): Promise<AsyncDisposable> {
  const folder = await mkdtempDisposable(join(tmpdir(), "reprise-"));
  process.env.REPRISE_BINARY = join(folder.path, "host");
  if (script) await writeFile(process.env.REPRISE_BINARY, `#!${process.execPath}\n${script}`, { mode: 0o755 });
  return {
    async [Symbol.asyncDispose]() {
      process.env.REPRISE_BINARY = binary;
      await folder.remove();
    },
  };
}

test("CommonJS gets the same classes", () => {
  assert.equal((createRequire(import.meta.url)("@reprise-run/sdk") as { Worker: unknown }).Worker, Worker);
});

test("an idle client does not keep Node.js alive", async () => {
  using p = startProgram("client");
  assert.deepEqual(await p.closed, [0, null], await p.log);
  assert.equal((await node.client.status("idle")).status, "Pending");
});

for (const signal of ["SIGTERM", "SIGINT"] as const) {
  test(`${signal} lets a running activity finish`, async () => {
    using p = startProgram("run");
    const run = await node.client.start(new Activity("slow", { output: z.string() }).job(), signal);
    await once(p.program.stdout, "data");
    p.program.kill(signal);
    assert.deepEqual([await text(p.program.stdout), await p.closed], ["stopped\n", [0, null]], await p.log);
    using _next = startProgram("run");
    assert.equal(await run.result(), "finished");
  });
}

test("SIGTERM still ends a program that also has a server", async () => {
  using p = startProgram("server");
  await once(p.program.stdout, "data");
  p.program.kill("SIGTERM");
  assert.deepEqual(await p.closed, [null, "SIGTERM"]);
});

test("a rejection outside of a run still ends the process", async () => {
  using p = startProgram("reject");
  assert.match(await p.log, /outside of a run/);
  assert.deepEqual(await p.closed, [1, null]);
});

test("another worker continues a run, and preflight finds a changed one", async () => {
  const Wait = new Orchestrator("wait", { output: z.number() });
  const Step = new Activity("step", { output: z.number() });
  const Go = new ExternalEvent("go");
  const stepped = Promise.withResolvers<undefined>();
  let steps = 0;
  const newWorker = (changed = false) => {
    const worker = new Worker({ addresses });
    worker.bind(Step, () => {
      stepped.resolve(undefined);
      return ++steps;
    });
    worker.bind(Wait, async (o) => {
      if (changed) await o.sleep("1h");
      const n = await Step.call(o);
      await Go.wait(o);
      return n;
    });
    return worker;
  };
  const stop = new AbortController();
  const running = newWorker().run({ signal: stop.signal });
  const run = await node.client.start(Wait, "wait");
  await stepped.promise;
  stop.abort();
  await running;
  const report = await newWorker(true).preflight();
  assert.deepEqual([report.fits, report.mismatches[0]?.example], [false, "wait"]);
  assert.match(report.text, /process\.test\.ts:\d+/);
  await using second = newWorker();
  await second.start();
  await node.client.raise("wait", Go);
  assert.deepEqual([await run.result(), steps], [1, 1]);
});

test("why names the line of a bug, and let-fail undoes the saga", async () => {
  const Buggy = new Orchestrator("buggy");
  const Note = new Activity("note", { input: z.string() });
  const notes: string[] = [];
  await using worker = new Worker({ addresses });
  worker.bind(Note, (_, note) => void notes.push(note));
  worker.bind(Buggy, (o) => Saga.run(o, async (saga) => {
    await Note.call(o, "done");
    saga.onFailure("the note", () => Note.call(o, "undone"));
    await o.sleep(1);
    throw new TypeError("a bug"); // here: bug
  }));
  await worker.start();
  const run = await node.client.start(Buggy, "buggy");
  const command = async (...args: string[]) => (await promisify(execFile)(binary, [...args, "--address", node.address])).stdout;
  let why: string;
  while (!(why = await command("why", "buggy")).includes("a bug")) await sleep(50);
  assertNamesLine(why, import.meta.filename, "bug");
  await command("let-fail", "buggy");
  await assert.rejects(run.result(), { status: "Failed" });
  assert.deepEqual(notes, ["done", "undone"]);
});

test("an activity whose result cannot be encoded waits for an operator", async () => {
  const Rate = new Activity("rate", { input: z.number(), output: z.unknown(), retry: { attempts: 2, first: 1 } });
  const Quote = new Orchestrator("quote", { input: z.number(), output: z.unknown() });
  const results = [NaN, 1n, { get rate() { throw new RangeError("the session is closed"); } }];
  const calls: number[] = [];
  await using worker = new Worker({ addresses });
  worker.bind(Rate, (_, i) => (calls.push(i), results[i]));
  worker.bind(Quote, (o, i) => Rate.call(o, i).catch(() => "a fallback"));
  await worker.start();
  const command = async (...args: string[]) => (await promisify(execFile)(binary, [...args, "--address", node.address])).stdout;
  for (const i of results.keys()) {
    const run = await node.client.start(Quote, `quote${i}`, i);
    let task: string | undefined;
    while (!(task = /resolve quote\d (\d+)/.exec(await command("why", `quote${i}`))?.[1])) assert.equal(calls.length <= i + 1, true, "it was repeated");
    await command("resolve", `quote${i}`, task, "--result", "1.5");
    assert.equal(await run.result(), 1.5);
  }
  assert.deepEqual(calls, [0, 1, 2]);
});

test("the host's refusal is the reason", async () => {
  await using worker = new Worker({ addresses });
  worker.bind(new Activity("a", { timeout: "3 fortnights" }), () => undefined);
  await assert.rejects(worker.run(), /bind activity "a".*fortnights/);
  await using client = new Client({ addresses, tokenFile: join(import.meta.dirname, "missing") });
  await assert.rejects(client.status("a"), /missing/);
});

test("the death of the host rejects open calls and the worker, and a client starts another", async () => {
  await using client = new Client({ addresses });
  {
    await using _ = await scriptedHost('process.stdin.once("data", () => process.exit(3));');
    await assert.rejects(client.status("a"), /has ended with exit code 3/);
    await assert.rejects(new Worker({ addresses }).run(), /has ended with exit code 3/);
    await assert.rejects(new Worker({ addresses }).start(), /has ended with exit code 3/);
  }
  await assert.rejects(client.status("a"), { code: "not-found" });
});

test("a host that is missing is named", async () => {
  await using _ = await scriptedHost("");
  await assert.rejects(new Client({ addresses }).status("a"), /start the host .*ENOENT\n.*REPRISE_BINARY/);
});

/** Begins a script for scriptedHost, which must define onFrame. */
const frameScript = `
  const { encodeFrame, FrameReader } = require(${JSON.stringify(join(import.meta.dirname, "../dist/frames.js"))});
  const send = (header, body) => process.stdout.write(encodeFrame(header, body));
  const reader = new FrameReader();
  const fail = (message) => send({ op: "reply", to: -1, err: { message } });
  process.stdin.on("data", (chunk) => reader.read(chunk).forEach(({ header, body }) => onFrame(header, body)));`;

test("the host hears at once of a library's I/O beside a wait", async () => {
  await using _ = await scriptedHost(`${frameScript}
    function onFrame({ op, name, err, at }) {
      if (name === "serve") send({ op: "run", to: 1, name: "main", info: {} });
      if (op === "broken") fail(at + ": " + err.message);
    }`);
  const answer = Promise.withResolvers<undefined>();
  const called = Promise.withResolvers<undefined>();
  void called.promise.then(() => sleep(1)).then(() => answer.resolve(undefined));
  const worker = new Worker();
  worker.bind(new Orchestrator("main"), async (o) => {
    o.background(() => new ExternalEvent("stop").wait(o));
    called.resolve(undefined);
    await answer.promise;
    await o.sleep(1); // here: after the I/O
  });
  const error = await worker.run().then(() => "", String);
  assert.match(error, /real I\/O/);
  assertNamesLine(error, import.meta.filename, "after the I/O");
});

test("a patch and an event repair a run whose I/O was found late", async () => {
  const Late = new Orchestrator("late", { output: z.number() });
  const Lookup = new Activity("lookup", { output: z.number() });
  const Resume = new ExternalEvent("resume");
  const answer = Promise.withResolvers<number>();
  const why = async () => (await promisify(execFile)(binary, ["why", "late", "--address", node.address])).stdout;
  let lookups = 0;
  const serve = async (lookUp: (o: Orchestration) => Promise<number>) => {
    const worker = new Worker({ addresses });
    worker.bind(Lookup, () => ++lookups);
    worker.bind(Late, async (o) => {
      o.background(() => new ExternalEvent("stop").wait(o));
      await Lookup.call(o);
      const found = await lookUp(o);
      await o.sleep(1);
      return found;
    });
    await worker.start();
    return worker;
  };
  const run = await node.client.start(Late, "late");
  {
    await using _ = await serve(() => answer.promise);
    while (lookups === 0 || !(await why()).includes('event "stop"')) await sleep(50);
    answer.resolve(0);
    while (!(await why()).includes("a fix needs o.patched")) await sleep(50);
  }
  await using _ = await serve(async (o) => {
    if (!(await o.patched("lookup"))) await Resume.wait(o);
    return await Lookup.call(o);
  });
  await node.client.raise("late", Resume);
  assert.equal(await run.result(), 2);
});

test("a heartbeat behind a full pipe is sent when there is room", async () => {
  await using _ = await scriptedHost(`${frameScript}
    function onFrame({ op, name }, body) {
      if (name === "serve") send({ op: "attempt", to: 1, name: "busy", info: {} });
      if (op === "heartbeat") fail("progress " + body);
    }`);
  const worker = new Worker();
  worker.bind(new Activity("busy"), async (attempt) => {
    const written = new Stream("text", { item: z.string() }).write(attempt, "x".repeat(8 << 20));
    attempt.heartbeat(1);
    attempt.heartbeat(2);
    await written;
  });
  await assert.rejects(worker.run(), /progress 2/);
});

test("a result from outside or of another service may have an unknown field beside an absent one", async () => {
  const output = z.object({ text: z.string(), note: z.string().optional() });
  const [Hook, Foreign] = [new Activity("hook", { output }), new Activity("foreign", { output })];
  const Main = new Orchestrator("lenient", { output: z.array(output) });
  const token = Promise.withResolvers<string>();
  await using worker = new Worker({ addresses });
  await using service = new Worker({ addresses });
  service.bind(new Activity("foreign", { output: z.unknown() }), () => ({ text: "b", more: 1 }));
  worker.bind(Hook, async (attempt) => {
    token.resolve(await attempt.token());
    throw new ResultPending();
  });
  worker.bind(Main, async (o) => [await Hook.call(o), await Foreign.call(o)]);
  await Promise.all([worker.start(), service.start()]);
  const run = await node.client.start(Main, "lenient");
  await promisify(execFile)(binary, ["complete", await token.promise, "--data", '{"text":"a","more":1}', "--address", node.address]);
  assert.deepEqual(await run.result(), [{ text: "a" }, { text: "b" }]);
});

test("a result from outside that does not fit leaves room for the right one", async () => {
  const Ask = new Activity("ask-outside", { output: z.boolean() });
  const Main = new Orchestrator("outside", { output: z.boolean() });
  const token = Promise.withResolvers<string>();
  await using worker = new Worker({ addresses });
  worker.bind(Ask, async (attempt) => {
    token.resolve(await attempt.token());
    throw new ResultPending();
  });
  worker.bind(Main, (o) => Ask.call(o));
  await worker.start();
  const run = await node.client.start(Main, "outside");
  const reprise = async (...args: string[]) => (await promisify(execFile)(binary, [...args, "--address", node.address])).stdout;
  await reprise("complete", await token.promise, "--data", '"yes"');
  let task: string | undefined;
  while (!(task = /resolve outside (\d+)/.exec(await reprise("why", "outside"))?.[1])) await sleep(50);
  await reprise("resolve", "outside", task, "--result", "true");
  assert.equal(await run.result(), true);
});
