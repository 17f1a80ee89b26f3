// How a worker stops and starts again, against a real node.
import assert from "node:assert/strict";
import { EventEmitter, once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { after, test } from "node:test";
import { Runner } from "../src/attempt.ts";
import { Connection } from "../src/connection.ts";
import { Activity, Worker } from "../src/index.ts";
import { DevNode } from "../src/testing.ts";

const node = await DevNode.start();
after(() => node.stop());

async function outputOf(id: string): Promise<unknown> {
  const state = await node.client.waitForOrchestrationCompletion(id, true, 30);
  return state?.failureDetails?.message ?? JSON.parse(state?.serializedOutput ?? "null");
}

/** Returns an address of the node, and functions that break all connections to it, and that hold back what it sends. */
async function proxy(): Promise<{ hostAddress: string; cut: () => void; hold: () => () => void }> {
  const sockets: Socket[] = [];
  const nears: Socket[] = [];
  const server = createServer((near) => {
    const far = connect(Number(node.connection.hostAddress.split(":")[1]), "127.0.0.1");
    for (const socket of [near, far]) sockets.push(socket.on("error", () => undefined));
    nears.push(near);
    near.pipe(far).pipe(near);
  }).listen(0, "127.0.0.1");
  await once(server.unref(), "listening");
  return {
    hostAddress: `127.0.0.1:${(server.address() as AddressInfo).port}`,
    cut: () => sockets.forEach((socket) => socket.destroy()),
    hold: () => {
      for (const near of nears) near.cork();
      return () => nears.forEach((near) => near.uncork());
    },
  };
}

test("a stopping worker runs the activity that was on its way", async () => {
  const { hostAddress, hold } = await proxy();
  const Pack = new Activity<null, string>("pack", { atMostOnce: true });
  const worker = new Worker({ ...node.connection, hostAddress }).bind(Pack, () => "packed");
  await worker.start();
  await node.startWorker((other) => other.addNamedOrchestrator("packs", (o) => Pack.call(o, null)));
  assert.equal(await outputOf(await node.client.scheduleNewOrchestration("packs")), "packed");
  const release = hold();
  const id = await node.client.scheduleNewOrchestration("packs");
  for (let status = ""; !status.includes("runs on a worker of node"); ) {
    status = await node.command("status", id, "--output", "json");
    assert.doesNotMatch(status, /Failed|Completed/);
  }
  await node.startWorker((other) => other.bind(Pack, () => "packed by another"));
  const stopped = worker.stop();
  release();
  await stopped;
  assert.equal(await outputOf(id), "packed");
});

test("a worker stops although its node does not answer", async () => {
  const { hostAddress, hold } = await proxy();
  const warned: string[] = [];
  const logger = { error: console.error, warn: (text: string) => void warned.push(text), info: () => undefined, debug: () => undefined };
  const worker = new Worker({ ...node.connection, hostAddress, logger, shutdownTimeoutMs: 500 });
  worker.addNamedOrchestrator("unanswered", () => 1);
  await worker.start();
  assert.equal(await outputOf(await node.client.scheduleNewOrchestration("unanswered")), 1);
  const release = hold();
  await worker.stop();
  release();
  assert.equal(warned.filter((text) => text.includes("about the stop")).length, 1);
});

test("a stopping worker keeps its activity beyond the grace", async () => {
  const Charge = new Activity<null, string>("charge", { atMostOnce: true });
  const events = new EventEmitter();
  let beats = 0;
  const worker = new Worker({
    ...node.connection,
    fetch: (url, init) => fetch(url, init).finally(() => events.emit(`beat ${++beats}`)),
  });
  worker.addNamedOrchestrator("order", (o) => Charge.call(o, null));
  worker.bind(Charge, async () => {
    events.emit("began");
    await once(events, "beat 6"); // over two seconds into the stop
    return "paid";
  });
  await worker.start();
  const [id] = await Promise.all([node.client.scheduleNewOrchestration("order"), once(events, "began")]);
  // The last worker of an activity would get a longer grace.
  await node.startWorker((other) => other.bind(Charge, () => "paid again").addNamedOrchestrator("order", (o) => Charge.call(o, null)));
  await worker.stop();
  assert.equal(await outputOf(id), "paid");
});

test("the heartbeats of a stop carry no progress, abort nothing, and end with the function's silence", async (t) => {
  let now = 0;
  t.mock.method(performance, "now", () => now);
  const bodies: unknown[] = [];
  const connection = new Connection({
    ...node.connection,
    fetch: async (_, init) => {
      bodies.push(init?.body);
      return new Response("canceled", { status: 410 });
    },
  });
  const runner = new Runner(connection, { input: null, key: "k", token: "t", attempt: 2, progress: 5 }, { heartbeatTimeout: "10s" });
  const result = await runner.run("i", async () => {
    for (now of [9_000, 11_000]) await runner.keep(t.signal);
    return "paid";
  });
  assert.deepEqual([result, bodies], ["paid", ['{"token":"t"}']]);
});

test("a worker that was stopped and started reconnects", async (t) => {
  const { hostAddress, cut } = await proxy();
  const worker = new Worker({ ...node.connection, hostAddress });
  const Echo = new Activity<number, number>("echo");
  worker.bind(Echo, (_, n) => n).addNamedOrchestrator("again", (o, n: number) => Echo.call(o, n));
  await worker.start();
  await Promise.all([worker.stop(), worker.start()]);
  t.after(() => worker.stop());
  assert.equal(await outputOf(await node.client.scheduleNewOrchestration("again", 1)), 1);
  cut();
  assert.equal(await outputOf(await node.client.scheduleNewOrchestration("again", 2)), 2);
});

test("a worker that stops on a broken connection still delivers its result", async () => {
  const { hostAddress, cut } = await proxy();
  const Ship = new Activity<null, string>("ship", { atMostOnce: true });
  const worker = new Worker({ ...node.connection, hostAddress });
  const events = new EventEmitter();
  // The SDK has closed its client, and comes with a new one.
  const reconnect = worker.internalRunWorker.bind(worker);
  worker.bind(Ship, async () => {
    worker.internalRunWorker = (client) => {
      events.emit("stopping", worker.stop());
      return reconnect(client);
    };
    cut();
    await once(events, "stopping");
    return "shipped";
  });
  const stopped = once(events, "stopping").then(([stop]) => stop as Promise<void>);
  await worker.start();
  await node.startWorker((other) => other.addNamedOrchestrator("ships", (o) => Ship.call(o, null)));
  assert.equal(await outputOf(await node.client.scheduleNewOrchestration("ships")), "shipped");
  await stopped;
});

test("an undefined option leaves the declared one", async () => {
  const Second = new Activity<null, number>("second", { attempts: 2, backoff: "1ms" });
  await node.startWorker(
    (worker) =>
      worker
        .bind(Second, ({ number }) => (number === 1 ? Promise.reject(new Error("busy")) : number))
        .addNamedOrchestrator("declared", (o) => Second.call(o, null, { attempts: undefined })),
    { httpUrls: undefined },
  );
  assert.equal(await outputOf(await node.client.scheduleNewOrchestration("declared")), 2);
  assert.match(await node.command("workers", "--output", "json"), /"declared"/); // its filters are on
});

test("undefined filters are off, as in the SDK", async () => {
  await node.startWorker((worker) => worker.addNamedOrchestrator("unlisted", () => 1), { workItemFilters: undefined });
  assert.equal(await outputOf(await node.client.scheduleNewOrchestration("unlisted")), 1);
  assert.doesNotMatch(await node.command("workers", "--output", "json"), /"unlisted"/);
});
