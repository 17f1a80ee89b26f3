// The worker for the workloads W1, W6 and W16 of bench/, which has the same code in Go.
import { Activity, ExternalEvent, Orchestrator, Worker } from "@reprise-run/sdk";
import { z } from "zod";

const Value = z.object({ n: z.number(), pad: z.string() });
const Step = new Activity("bench.step", { input: Value, output: Value });
const Sequence = new Orchestrator("bench.sequence", { input: Value, output: Value });
const NeighboursStep = new Activity("bench.neighbours-step", { input: Value, output: Value });
const Neighbour = new Orchestrator("bench.neighbour", { input: Value, output: Value });

const Message = z.object({ Role: z.string(), Text: z.string() });
const Prompt = z.object({ Step: z.number(), Messages: z.array(Message), Left: z.number(), MessageBytes: z.number() });
const AskModel = new Activity("bench.ask-model", { input: Prompt, output: Message });
const Talker = new Orchestrator("bench.talker", { input: z.object({ Steps: z.number(), MessageBytes: z.number() }), output: z.number() });
const GoOn = new ExternalEvent("go-on");

const pad = "x".repeat(80);
const letters = "abcdefghijklmnopqrstuvwxyz .,01";
const worker = new Worker();

worker.bind(Step, (_, { n }) => ({ n: n + 1, pad }));

worker.bind(Sequence, async (o, { n }) => {
  let at = { n: 0, pad };
  for (let i = 0; i < n; i++) at = await Step.call(o, at);
  return at;
});

worker.bind(NeighboursStep, (_, value) => value);
worker.bind(Neighbour, (o, value) => NeighboursStep.call(o, value));

worker.bind(AskModel, (_, prompt) => {
  if (prompt.Messages.length !== prompt.Step) throw new Error(`step ${prompt.Step} has got ${prompt.Messages.length} messages`);
  const text = crypto.getRandomValues(Buffer.alloc(prompt.MessageBytes)).map((byte) => letters.charCodeAt(byte % letters.length));
  return { Role: "assistant", Text: text.toString() };
});

worker.bind(Talker, async (o, { Steps, MessageBytes }) => {
  const messages: z.infer<typeof Message>[] = [];
  for (let i = 0; i < Steps; i++) {
    if (i === Steps - 1) await GoOn.wait(o);
    messages.push(await AskModel.call(o, { Step: i, Messages: messages, Left: Steps - i, MessageBytes }));
  }
  return messages.reduce((bytes, { Text }) => bytes + Text.length, 0);
});

await worker.run();
