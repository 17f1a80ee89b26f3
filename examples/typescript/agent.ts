// A support agent for many tenants. README.md says how to run it.
import {
  Activity, type Client, defineError, ExternalEvent, isOutcomeUnknown, type Orchestration, Orchestrator, type Registry, RepriseError,
  HoldAll, Canceled, Stream,
} from "@reprise-run/sdk";
import { z } from "zod";
import { Busy, Call, Message, type Model } from "./model.ts";
import type { Shop } from "./shop.ts";

const Request = z.object({ tenant: z.string(), question: z.string() });

/** A piece of the output. An approval has an ID. */
const Part = z.union([
  z.object({ kind: z.enum(["text", "tool"]), text: z.string() }),
  z.object({ kind: z.literal("approval"), text: z.string(), id: z.string() }),
]);
export type Part = z.infer<typeof Part>;

/** Each tenant has three runs at a time. A run that waits for a person does not count. */
export const Agent = new Orchestrator("agent", {
  input: Request,
  output: z.string(),
  queue: { name: "agent.runs", perKey: 3, maxWaiting: 20, freeWhileWaiting: true },
  place: ({ tenant }) => ({ key: tenant, tags: { tenant } }),
});
export const Output = new Stream("output", { item: Part });
const decisionOn = (approval: string) => new ExternalEvent(`decided ${approval}`, { data: z.boolean() });

export const Ask = new Activity("agent.ask", {
  input: z.array(Message),
  output: Message,
  timeout: "2m",
  noEffect: true,
  limiter: { name: "model", calls: { count: 9, per: "1s" } },
});
export const UseTool = new Activity("agent.tool", { input: Call, output: z.string(), timeout: "2m", retry: { attempts: 8 } });

const NotApproved = defineError("not_approved");
const NoAnswer = defineError("no_answer");

/** These tools run without an approval. */
const harmless = new Set(["find_order"]);
const maxSteps = 20;

/** Asks the model, and runs the tools that it calls, until it has an answer. */
async function agent(o: Orchestration, { question }: z.infer<typeof Request>): Promise<string> {
  const conversation: Message[] = [{ role: "user", text: question }];
  for (let step = 0; step < maxSteps; step++) {
    const answer = await Ask.call(o, conversation);
    if (!answer.calls?.length) return answer.text;
    conversation.push(answer);
    for (const call of answer.calls) {
      const result = await use(o, call, `call-${conversation.length}`);
      conversation.push({ role: "tool", text: result });
      Output.publish(o, { kind: "tool", text: `${call.tool}(${call.input}) → ${result}` });
    }
  }
  throw new NoAnswer(`no answer after ${maxSteps} steps`);
}

/** Runs a tool, if it is harmless or a person approves. The model decides what to do about an error, but not about a bug. */
async function use(o: Orchestration, call: Call, id: string): Promise<string> {
  try {
    if (!harmless.has(call.tool)) await approve(o, call, id);
    return await UseTool.call(o, call);
  } catch (error) {
    if (!(error instanceof RepriseError) || error instanceof Canceled) throw error;
    return `${isOutcomeUnknown(error) ? "Unknown" : "Error"}: ${error.message}`;
  }
}

/** Asks a person, and throws unless the answer is yes. The ID must stay the same in a rewind, which o.newId() does not. */
async function approve(o: Orchestration, call: Call, id: string): Promise<void> {
  Output.publish(o, { kind: "approval", text: `${call.tool}(${call.input})`, id });
  const yes = await decisionOn(id).wait(o, { timeout: "3d" });
  if (!yes) throw new NotApproved(yes === undefined ? "nobody has approved it in time" : "a person has refused it");
}

export function registerAgent(worker: Registry, model: Model, shop: Shop): void {
  worker.bind(Agent, agent);
  worker.bind(UseTool, ({ key }, call) => shop.runTool(call, key));
  worker.bind(Ask, async (attempt, conversation) => {
    try {
      return await model(conversation, (text) => Output.write(attempt, { kind: "text", text }), attempt.signal);
    } catch (error) {
      throw error instanceof Busy ? new HoldAll(`${error.seconds}s`, error.message) : error;
    }
  });
}

/** Starts a run, and returns its instance ID. A repetition for the same run has no effect. */
export async function ask(client: Client, tenant: string, run: string, question: string): Promise<string> {
  const id = `${encodeURIComponent(tenant)}:${run}`; // so no tenant can name a run of another
  await client.start(Agent, id, { tenant, question }, { once: true });
  return id;
}

/** Answers one approval. A second click has no effect, and cannot approve the next call. */
export function decide(client: Client, id: string, approval: string, yes: boolean): Promise<void> {
  return client.raise(id, decisionOn(approval), yes, { messageId: approval });
}
