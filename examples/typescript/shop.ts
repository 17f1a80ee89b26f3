// Stands for the services of a shop: its orders, a warehouse, a bank and a carrier.
import { defineError } from "@reprise-run/sdk";
import { z } from "zod";
import type { Call } from "./model.ts";

export const Order = z.object({ id: z.string(), cents: z.int().positive() });
export type Order = z.infer<typeof Order>;

/** The answer is no. An error with a code is not retried, and has had no effect. */
export const Refused = defineError("refused");

const goods = new Map([["7", "a chair for 90 euros"], ["42", "a lamp for 35 euros"]]);
const undoes = new Map([["release", "reserve"], ["refund", "charge"], ["recall", "ship"]]);
const cardLimitCents = 100_000;

/** Each method acts once for each idempotency key. */
export class Shop {
  /** The refunded orders, by key. */
  readonly refunds = new Map<string, string>();
  /** The actions that are in force, by order. */
  readonly ledger = new Map<string, string[]>();
  readonly #references = new Map<string, string>();

  runTool({ tool, input }: Call, key: string): string {
    const what = goods.get(input);
    if (!what) throw new Refused(`there is no order ${input}`);
    if (tool === "find_order") return `Order ${input} is ${what}.`;
    if (tool !== "refund") throw new Refused(`there is no tool ${tool}`);
    this.refunds.set(key, input);
    return `Order ${input} is refunded.`;
  }

  /** Returns the service's reference. "release", "refund" and "recall" do nothing if there is nothing to take back. */
  send(action: string, order: Order, key: string): string {
    if (action === "charge" && order.cents > cardLimitCents) throw new Refused("the card was declined");
    const known = this.#references.get(key);
    if (known) return known;
    const inForce = this.ledger.get(order.id) ?? [];
    const undone = undoes.get(action);
    this.ledger.set(order.id, undone ? inForce.filter((each) => each !== undone) : [...inForce, action].sort());
    const reference = `${action}-${order.id}`;
    this.#references.set(key, reference);
    return reference;
  }
}
