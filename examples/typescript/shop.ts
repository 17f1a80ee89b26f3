// Stands for the services of a shop: a warehouse, a bank and a carrier. It knows nothing of Reprise.
import { Refused } from "./provider.ts";

export interface Order {
  id: string;
  cents: number;
}

/** The service has done nothing. A later call may succeed. */
export class Unavailable extends Error {}

export class Shop {
  readonly #url: string;

  constructor(url: string) {
    this.#url = url;
  }

  /**
   * Returns the service's reference for what it has done. All actions but "ship" act once for each key.
   * "release", "refund" and "recall" do nothing if there is nothing to take back.
   */
  async send(action: string, order: Order, key: string, signal: AbortSignal): Promise<string> {
    const query = new URLSearchParams({ action, order: order.id, cents: String(order.cents), key });
    const response = await fetch(`${this.#url}/shop?${query}`, { method: "POST", signal });
    const text = await response.text();
    if (response.status === 422) throw new Refused(text);
    if (response.status === 503) throw new Unavailable(text);
    if (!response.ok) throw new Error(`${action} ${order.id}: status ${response.status}`);
    return text;
  }
}
