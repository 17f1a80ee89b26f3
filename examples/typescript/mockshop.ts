// Plays the services of shop.ts. mock.ts serves them.
import type { ServerResponse } from "node:http";

const cardLimitCents = 100_000;
const undoes = new Map([["release", "reserve"], ["refund", "charge"], ["recall", "ship"]]);

export class MockShop {
  /** The actions that are in force, by order. */
  readonly ledger = new Map<string, string[]>();
  /** Is called before each answer of a successful call. If it throws, the answer is lost. */
  beforeAnswer: (action: string, order: string) => unknown = () => undefined;
  readonly #references = new Map<string, string>(); // by idempotency key

  async serve(query: URLSearchParams, response: ServerResponse): Promise<void> {
    const { action = "", order = "", key = "", cents } = Object.fromEntries(query);
    if (action === "charge" && Number(cents) > cardLimitCents) {
      response.writeHead(422).end("the card was declined");
      return;
    }
    if (action === "ship" || !this.#references.has(key)) {
      const inForce = this.ledger.get(order) ?? [];
      const undone = undoes.get(action);
      this.ledger.set(order, undone ? inForce.filter((each) => each !== undone) : [...inForce, action].sort());
      this.#references.set(key, `${action}-${this.#references.size + 1}`);
    }
    await this.beforeAnswer(action, order);
    response.end(this.#references.get(key));
  }
}
