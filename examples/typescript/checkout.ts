// A payment saga: an order is paid and shipped, or all its steps are undone. README.md says how to run it.
import { Activity, ExternalEvent, type Orchestration, Orchestrator, type Registry, Saga } from "@reprise-run/sdk";
import { z } from "zod";
import { Order, Refused, type Shop } from "./shop.ts";

const Receipt = z.object({ payment: z.string(), parcel: z.string() });

export const Checkout = new Orchestrator("checkout", { input: Order, output: Receipt });
export const Approval = new ExternalEvent("approval", { data: z.boolean() });

const step = { input: Order, output: z.string(), timeout: "20s" } as const;
const Reserve = new Activity("reserve", step);
const Release = new Activity("release", step);
const Charge = new Activity("charge", step);
const Refund = new Activity("refund", step);
export const Ship = new Activity("ship", { ...step, retry: { attempts: 3 } });
const Recall = new Activity("recall", step);

function checkout(o: Orchestration, order: Order): Promise<z.infer<typeof Receipt>> {
  return Saga.run(o, async (saga) => {
    const [payment] = await o.all([saga.start(Charge, Refund, order), saga.start(Reserve, Release, order)]);
    o.setCustomStatus("needs approval");
    const approved = await Approval.wait(o, { timeout: "24h" });
    o.setCustomStatus(approved ? "approved" : "not approved");
    if (!approved) throw new Refused("the order was not approved");
    return { payment, parcel: await saga.call(Ship, Recall, order) };
  });
}

export function registerCheckout(worker: Registry, shop: Shop): void {
  worker.bind(Checkout, checkout);
  for (const activity of [Reserve, Release, Charge, Refund, Ship, Recall]) {
    worker.bind(activity, ({ key }, order) => shop.send(activity.name, order, key));
  }
}
