// A program for process.test.ts. Its argument says what it does.
import { once } from "node:events";
import { createServer } from "node:net";
import { Activity, Client, Orchestrator, Worker } from "@reprise-run/sdk";
import { z } from "zod";

const [mode, address = ""] = process.argv.slice(2);
const addresses = [address];
const Slow = new Activity("slow", { output: z.string() });
const Main = new Orchestrator("main");

const worker = new Worker({ addresses });
worker.bind(Main, () => undefined);
worker.bind(Slow, async ({ stopping }) => {
  console.log("working");
  await once(stopping, "abort");
  return "finished";
});

if (mode === "client") {
  await new Client({ addresses }).start(Main, "idle");
} else if (mode === "run") {
  await worker.run();
  console.log("stopped");
} else {
  await worker.start();
  if (mode === "reject") void Promise.reject(new Error("outside of a run"));
  else createServer().listen(0, "127.0.0.1");
  console.log("started");
}
