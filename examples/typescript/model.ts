// Stands for the SDK of a language model. It knows nothing of Reprise.
import { setTimeout as sleep } from "node:timers/promises";
import { z } from "zod";

export const Call = z.object({ tool: z.string(), input: z.string() });
export type Call = z.infer<typeof Call>;

/** Each call of the model is answered by one message of a tool, in order. */
export const Message = z.object({ role: z.enum(["user", "model", "tool"]), text: z.string(), calls: z.array(Call).optional() });
export type Message = z.infer<typeof Message>;

/** Returns the model's next message, and calls onText for each piece of text as it arrives. */
export type Model = (conversation: Message[], onText: (text: string) => Promise<void>, signal: AbortSignal) => Promise<Message>;

/** The model has answered with the status 429. */
export class Busy extends Error {
  readonly seconds: number;

  constructor(seconds: number) {
    super("the model has too many calls");
    this.seconds = seconds;
  }
}

export function mockModel(millisecondsPerWord: number): Model {
  return async (conversation, onText, signal) => {
    const answer = think(conversation);
    for (const word of answer.text.split(/(?<= )/)) {
      await onText(word);
      if (millisecondsPerWord > 0) await sleep(millisecondsPerWord, undefined, { signal });
    }
    return { role: "model", ...answer };
  };
}

function think(conversation: Message[]): { text: string; calls?: Call[] } {
  const question = conversation[0]?.text ?? "";
  const last = conversation.at(-1)?.text ?? "";
  const input = /order (\d+)/i.exec(question)?.[1];
  if (!input) return { text: "Which order is that about? Try order 7 or order 42." };
  if (conversation.length === 1) return { text: `Let me look up order ${input}.`, calls: [{ tool: "find_order", input }] };
  if (last.startsWith("Unknown:")) return { text: "I cannot tell whether that has worked. Please check your order." };
  if (last.startsWith("Error:")) return { text: "I am sorry, that did not work, so I have changed nothing." };
  if (conversation.length === 3 && /refund/i.test(question)) {
    return { text: "I can refund it if a person agrees.", calls: [{ tool: "refund", input }] };
  }
  return { text: `${last} Have a good day!` };
}
