// The worker that binds an activity with options, and calls those of the other languages without them.
import { Activity, Orchestrator, Worker } from "@reprise-run/sdk";
import { z } from "zod";

const limiter = { name: "typescript.bank", calls: { count: 100, per: "1s" } } as const;

const worker = new Worker();
worker.bind(new Activity("typescript.pay", { input: z.string(), atMostOnce: true, limiter }), () => {
  throw new Error("the connection was reset");
});
worker.bind(new Orchestrator("typescript.payer", { input: z.string() }), async (o, language) => {
  await new Activity(`${language}.pay`, { input: z.string() }).call(o, "rent");
});
await worker.run();
