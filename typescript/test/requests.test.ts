// These tests replace the nodes with a function, so that they can fail at exact moments.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Metadata } from "@grpc/grpc-js";
import { type Attempt, Runner } from "../src/attempt.ts";
import { Connection, type ConnectionOptions } from "../src/connection.ts";
import { Client, isOutcomeUnknown, Stream } from "../src/index.ts";
import { type ActivityOptions, tagsOf } from "../src/options.ts";
import { Stalls } from "../src/stalls.ts";
import { Writer } from "../src/writer.ts";

interface Seen {
  url: URL;
  headers: Headers;
  body: string;
}

/** Two nodes that give these answers in order, and then accept everything. */
function nodes(...answers: (Response | Error)[]): ConnectionOptions & { seen: Seen[] } {
  const seen: Seen[] = [];
  return {
    seen,
    hostAddress: "127.0.0.1:1",
    httpUrls: ["http://127.0.0.1:1", "http://127.0.0.1:2/"],
    fetch: async (url, init) => {
      seen.push({ url: new URL(new Request(url).url), headers: new Headers(init?.headers), body: init?.body as string });
      const answer = answers.shift() ?? Response.json({});
      if (answer instanceof Error) throw answer;
      return answer;
    },
  };
}

const refusal = (status: number, reason: string) => Response.json({ message: `it is ${reason}`, reason }, { status });

/** An answer that arrives byte by byte. */
function events(text: string): Response {
  const bytes = [...Buffer.from(text)].map((byte) => Uint8Array.of(byte));
  return new Response(ReadableStream.from(bytes), { headers: { "content-type": "text/event-stream" } });
}

const item = (id: string, task: number, index: number, value: string) =>
  `id: ${id}\nevent: item\ndata: ${JSON.stringify({ task, index, value })}\n\n`;

function run<T>(cluster: ConnectionOptions, work: (attempt: Attempt) => Promise<T>, options: ActivityOptions = {}): Promise<T> {
  const envelope = { input: null, key: "k", token: "t", attempt: 1, progress: null };
  return new Runner(new Connection(cluster), envelope, options).run("i", work);
}

const aborted = (signal: AbortSignal) => new Promise((resolve) => signal.addEventListener("abort", resolve));

test("options become tags", () => {
  const limiter = { name: "model", atMost: "9/1s" } as const;
  assert.deepEqual(tagsOf({ maxBackoff: "1m", priority: 0, timeout: undefined, limiter, labels: { gpu: "a100", zone: "b" } }), {
    "reprise.max-backoff": "1m",
    "reprise.priority": "0",
    "reprise.limiter": "model",
    "reprise.at-most": "9/1s",
    "reprise.labels": "gpu=a100,zone=b",
    "reprise.envelope": "true",
  });
  assert.throws(() => tagsOf({ labels: { zone: "a,gpu=none" } }), /label zone/);
});

test("wrong addresses are refused at once", () => {
  assert.throws(() => new Client({ hostAddress: "127.0.0.1:1" }), /both hostAddress and httpUrls/);
  assert.throws(() => new Client({ hostAddress: "127.0.0.1:1", httpUrls: ["localhost:1"] }), /"localhost:1" is not like/);
});

test("an event is repeated through the other node, with the same ID and a fresh token", async () => {
  const cluster = nodes(new Error("reset"), refusal(503, "unavailable"), refusal(429, "overloaded"));
  let tokens = 0;
  await new Client({ ...cluster, taskHub: "a&b", token: () => `t${++tokens}` }).raise("..", "a/b", 1);
  const [first, second] = cluster.seen;
  assert.ok(first && second);
  assert.notEqual(first.url.port, second.url.port);
  assert.equal(first.url.pathname + first.url.search, "/runtime/webhooks/durabletask/instances/%3F../raiseEvent/a%2Fb?taskHub=a%26b");
  assert.deepEqual(cluster.seen.map((r) => r.headers.get("authorization")), ["Bearer t1", "Bearer t2", "Bearer t3", "Bearer t4"]);
  for (const { headers } of cluster.seen) assert.equal(headers.get("idempotency-key"), first.headers.get("idempotency-key") ?? "one");
});

test("HTTP requests take the task hub and the token of the SDK's metadata", async () => {
  const cluster = nodes();
  const metadataGenerator = async () => Metadata.fromHttp2Headers({ taskhub: "?m%C3%BCnchen", authorization: "Bearer t" });
  await new Client({ ...cluster, metadataGenerator }).startAndRaise("o", "i", "e", 1);
  assert.deepEqual(cluster.seen.map((r) => [r.url.searchParams.get("taskHub"), r.headers.get("authorization")]), [["münchen", "Bearer t"]]);
});

test("startOnce takes its own route, and no other after a refusal", async () => {
  const cluster = nodes(refusal(404, "no-route"));
  await assert.rejects(new Client(cluster).startAndRaise("o", "i", "e", 1, { startOnce: true }), { reason: "no-route" });
  assert.deepEqual(cluster.seen.map((r) => r.url.pathname), ["/runtime/webhooks/durabletask/startOnce/o/i/raiseEvent/e"]);
});

test("a name that a URL would lose is refused", async () => {
  await assert.rejects(new Client(nodes()).raise("i", "..", 1), /cannot carry/);
  await assert.rejects(new Client(nodes()).read("i", new Stream(".")).toEnd(), /cannot carry/);
});

test("a refusal is not repeated, and patience ends", async () => {
  await assert.rejects(new Client(nodes(refusal(429, "queue-full"))).raise("i", "e", 1), { status: 429, reason: "queue-full" });
  await assert.rejects(new Client({ ...nodes(new Error("reset")), patience: "0s" }).raise("i", "e", 1), { reason: "unavailable", message: /reset/ });
});

test("a reader resumes behind its last whole event, and applies retractions", async () => {
  const cluster = nodes(
    events("retry: 1000\n\n" + item("a", 1, 0, "kept ✓") + item("b", 1, 1, "half") + item("c", 2, 1, "other").slice(0, -1)),
    refusal(503, "unavailable"),
    events(item("c", 2, 1, "other") + 'id: d\nevent: retract\ndata: {"task":1,"index":1}\n\nevent: end\ndata: {"status":"Failed"}\n\n'),
  );
  const reader = new Client(cluster).read("i", new Stream<string>("s"));
  assert.deepEqual(await reader.toEnd(), ["kept ✓", "other"]);
  assert.equal(reader.status, "Failed");
  assert.deepEqual(cluster.seen.map((r) => r.url.searchParams.get("after")), [null, "b", "b"]);
});

test("a reader reports what a new connection does not cure", async () => {
  const read = (answer: Response) => new Client(nodes(answer)).read("i", new Stream("s")).toEnd();
  await assert.rejects(read(events('event: failed\ndata: {"message":"m","reason":"replaced"}\n\n')), { reason: "replaced" });
  await assert.rejects(read(new Response("a login page")), /check httpUrls/);
});

test("writes keep their order, and one index counts over all streams", async () => {
  const batches: unknown[] = [];
  const writer = new Writer(async (...batch) => void batches.push(batch));
  for (const [stream, value] of [["a", 1], ["a", undefined], ["b", "x"], ["a", 4]] as const) void writer.write(stream, value);
  await writer.flush();
  assert.deepEqual(batches, [["a", 0, ["1", "null"]], ["b", 2, ['"x"']], ["a", 3, ["4"]]]);
});

test("a write waits while too many bytes are on their way", async () => {
  let written = 0;
  let stored = 0;
  let mostAhead = 0;
  const writer = new Writer(async (_stream, _index, items) => void (stored += items.length));
  while (written < 10) {
    await writer.write("s", "é".repeat(50_000));
    mostAhead = Math.max(mostAhead, ++written - stored);
  }
  await writer.flush();
  assert.deepEqual({ stored, mostAhead }, { stored: 10, mostAhead: 2 });
  assert.throws(() => writer.write("s", "é".repeat(140_000)), { name: "RepriseDoNotRetry" });
});

test("writes that nobody awaits are bounded", async () => {
  const writer = new Writer(() => Promise.resolve());
  const item = "x".repeat(250_000);
  const write = (count: number) => {
    for (let i = 0; i < count; i++) void writer.write("s", item);
  };
  write(2);
  await writer.flush(); // stored items do not count
  write(268);
  assert.throws(() => writer.write("s", item), /await each write/);
});

test("the result waits for its items, which are repeated unchanged", async () => {
  const cluster = nodes(new Error("reset"));
  await run(cluster, (attempt) => attempt.write("s", "word"));
  assert.deepEqual(cluster.seen.map((r) => r.body), Array(2).fill('{"token":"t","stream":"s","index":0,"items":["word"]}'));
});

test("an attempt whose items are lost fails, although its function has returned", async () => {
  const write = (attempt: Attempt) => attempt.write("s", "word");
  await assert.rejects(run(nodes(refusal(413, "too-large")), write), { name: "RepriseDoNotRetry" });
  await assert.rejects(run({ ...nodes(new Error("reset")), patience: "0s" }, write), { name: "RequestError" });
});

test("an attempt outlives a lost heartbeat, and ends when it is not wanted", async () => {
  const cluster = { ...nodes(new Error("reset"), refusal(410, "stale")), patience: "0s" } as const;
  const work = async ({ heartbeat, signal }: Attempt) => {
    heartbeat(1);
    await aborted(signal);
  };
  await assert.rejects(run(cluster, work, { heartbeatTimeout: "40ms" }), { name: "AttemptCanceled" });
  assert.deepEqual(cluster.seen.map((r) => r.body), Array(2).fill('{"token":"t","progress":1}'));
});

test("heartbeats and writes from a callback do not end the process when the attempt is canceled", async () => {
  const work = async ({ heartbeat, write, signal }: Attempt) => {
    void write("s", "before");
    await aborted(signal);
    assert.doesNotThrow(heartbeat);
    void write("s", "after");
    await new Promise(setImmediate); // an unhandled rejection is reported by now
    await assert.rejects(write("s", "awaited"), { name: "AttemptCanceled" });
  };
  let worked: Promise<void> | undefined;
  await assert.rejects(run(nodes(refusal(410, "stale")), (attempt) => (worked = work(attempt))), { name: "AttemptCanceled" });
  await worked;
});

test("an invalid item fails its attempt, although nobody awaits the write", async () => {
  await assert.rejects(run(nodes(), async ({ write }) => void write("s", "x".repeat(300_000))), { name: "RepriseDoNotRetry" });
  await assert.rejects(run(nodes(), async ({ write }) => void write("s", 1n)), /BigInt/);
});

test("an attempt that fails saves its newest progress first", async () => {
  const cluster = nodes();
  const work = async ({ heartbeat }: Attempt) => {
    for (let done = 1; done <= 1000; done++) heartbeat(done);
    throw new Error("broken");
  };
  await assert.rejects(run(cluster, work), /broken/);
  assert.deepEqual(cluster.seen.map((r) => r.body), ['{"token":"t","progress":1}', '{"token":"t","progress":1000}']);
});

test("only an error of the function says that an attempt has not acted", async () => {
  await assert.rejects(run(nodes(refusal(410, "stale")), ({ write }) => write("s", 1)), isOutcomeUnknown);
  await assert.rejects(run(nodes(refusal(413, "too-large")), async ({ write }) => void write("s", 1)), isOutcomeUnknown);
  await assert.rejects(run(nodes(), async () => 1n), isOutcomeUnknown);
  await assert.rejects(run(nodes(), () => Promise.reject(new Error("declined"))), (error) => !isOutcomeUnknown(error));
});

test("after a stall, an attempt begins only if the cluster still wants it", async (t) => {
  let now = 0;
  t.mock.method(performance, "now", () => now);
  const over = new AbortController();
  t.after(() => over.abort());
  const stalls = new Stalls(over.signal);
  const envelope = { input: null, key: "k", token: "t", attempt: 1, progress: null };
  let begun = 0;
  const begin = (cluster: ConnectionOptions) => new Runner(new Connection(cluster), envelope, {}).run("i", () => ++begun, stalls.catchingUp());
  const unasked = nodes();
  await begin(unasked);
  assert.equal(unasked.seen.length, 0);
  now += 60_000;
  await assert.rejects(begin(nodes(refusal(410, "gone"))));
  assert.equal(await begin(nodes()), 2);
});
