// Plays the language model and the shop. "node mock.ts" serves them on port 8090.
import { once } from "node:events";
import { createServer, type IncomingMessage, type Server, type ServerResponse } from "node:http";
import { json } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";
import { MockShop } from "./mockshop.ts";
import type { Call, Chunk, Message } from "./provider.ts";

const callsPerSecond = 10;
const openings = ["All right.", "Thank you for waiting.", "Here is where we are."];
const orders = new Map([["7", "a chair for 90 euros"], ["42", "a lamp for 35 euros"]]);

export class Mock {
  /** The refunded orders, by idempotency key. */
  readonly refunds = new Map<string, string>();
  readonly shop = new MockShop();
  readonly server: Server;
  /** Is called before each word, with the answer so far. An error breaks the answer off. */
  pace: (said: string) => unknown = () => sleep(150);
  #taken: number[] = [];
  #calls = 0;

  constructor() {
    this.server = createServer((request, response) => {
      this.#serve(request, response).catch((cause: unknown) => response.destroy(new Error("the mock broke off", { cause })));
    });
  }

  /** Returns the URL. Port 0 is any free one. */
  async listen(port: number): Promise<string> {
    await once(this.server.listen(port, "127.0.0.1"), "listening");
    const address = this.server.address();
    return `http://127.0.0.1:${address instanceof Object ? address.port : port}`;
  }

  async #serve(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const [path, query] = (request.url ?? "").split("?");
    if (path === "/shop") return this.shop.serve(new URLSearchParams(query), response);
    const body = await json(request);
    if (path === "/model" && Array.isArray(body) && body.every(isMessage)) await this.#answer(body, response);
    else if (path === "/tool" && isCall(body)) this.#runTool(body, response);
    else response.writeHead(400).end();
  }

  /** Like a real model, it words its answer differently when it is asked again. */
  async #answer(conversation: Message[], response: ServerResponse): Promise<void> {
    this.#taken = this.#taken.filter((time) => performance.now() - time < 1000);
    if (this.#taken.length >= callsPerSecond) {
      response.writeHead(429, { "retry-after": "1" }).end();
      return;
    }
    this.#taken.push(performance.now());
    const send = (chunk: Chunk) => response.write(JSON.stringify(chunk) + "\n");
    const { text, calls } = think(conversation);
    let said = "";
    for (const word of `${openings[this.#calls++ % openings.length] ?? ""} ${text}`.split(/(?<= )/)) {
      await this.pace(said);
      send({ text: word });
      said += word;
    }
    send({ calls, done: true });
    response.end();
  }

  #runTool({ tool, input, key }: Call & { key: string }, response: ServerResponse): void {
    const what = orders.get(input);
    if (!what) {
      response.writeHead(404).end(`there is no order ${input}`);
    } else if (tool === "refund") {
      this.refunds.set(key, input);
      response.end(`Order ${input} is refunded.`);
    } else {
      response.end(`Order ${input} is ${what}.`);
    }
  }
}

function isMessage(value: unknown): value is Message {
  return value instanceof Object && "role" in value && "text" in value;
}

function isCall(value: unknown): value is Call & { key: string } {
  return value instanceof Object && "tool" in value && "input" in value && "key" in value;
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
    return { text: `${last} I can refund it if a person agrees.`, calls: [{ tool: "refund", input }] };
  }
  return { text: `${last} You will get a mail with all the details in a few minutes. If anything in it is not as you expect, write to me again with the number of the order. Have a good day!` };
}

if (process.argv[1] === import.meta.filename) {
  const mock = new Mock();
  mock.shop.beforeAnswer = console.log;
  await mock.listen(8090);
  console.log("The mock is ready.");
}
