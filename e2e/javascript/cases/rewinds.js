// Rewinds, judged by the effects that services have seen.
import assert from "node:assert/strict";
import { whenAll } from "@microsoft/durabletask-js";
import { Hub, anyNode, control, nodes, range, until } from "../hub.js";

// An Order is one run in a task hub of its own, with its services.
class Order {
  hub = new Hub();
  audit = Promise.withResolvers(); // ends the activity of that name
  #effects = new Map(); // by what all deliveries of an attempt share
  #down; // the effect that fails until the run has failed
  #stop;

  // deploy replaces the worker.
  async deploy(main) {
    const service = (name) => (ctx, input) => {
      const effect = `${name} ${input.to ?? input}`;
      if (effect === this.#down) throw new Error(`cannot ${effect}`);
      this.#effects.set(`${this.#down} ${ctx.taskId}`, effect);
    };
    const services = Object.fromEntries(["pay", "refund", "ship", "mail"].map((name) => [name, service(name)]));
    await this.#stop?.();
    this.#stop = await this.hub.worker({ main, audit: () => this.audit.promise, ...services }, { hostAddress: anyNode });
  }

  async fails(down, main) {
    this.#down = down;
    await this.deploy(main);
    await this.hub.ended(await this.hub.start("main", null, { instanceId: "order" }), "FAILED");
    this.#down = undefined;
  }

  rewind(decision = "") {
    return control(`rewind/${this.hub.name}/order?${decision}`);
  }

  async plan() {
    return JSON.parse(await control(`plan/${this.hub.name}/order`));
  }

  // reaches waits for a stage, checks the kinds of steps in the plan and the effects so far, and returns the steps.
  async reaches(stage, kinds, effects, refusedFor) {
    const { steps, objections } = await until(() => this.plan().then((plan) => plan?.stage === stage && plan));
    assert.deepEqual(objections, refusedFor);
    assert.deepEqual([...new Set(steps.map((step) => `${step.name} ${step.reason}`))], kinds);
    assert.deepEqual(this.effects, effects);
    return steps;
  }

  async ends(status, effects) {
    this.hub.client = this.hub.connect({ options: { "grpc.use_local_subchannel_pool": 1 } }); // the old one may still back off
    await this.hub.ended("order", status);
    assert.deepEqual(this.effects.sort(), effects.sort());
  }

  get effects() {
    return [...this.#effects.values()];
  }
}

// paysEach goes on after a failed payment, and fails at the end.
const paysEach = (reference) =>
  async function* (ctx) {
    let failure;
    for (const to of ["ann", "bob", "cy"]) {
      try {
        yield ctx.callActivity("pay", { to, reference: reference(ctx) });
      } catch (error) {
        failure = error;
      }
    }
    if (failure) throw failure;
  };

// More steps than one turn releases.
const parcels = range(1200);
const allShipped = ["mail sorry", "pay card", ...parcels.map((n) => `ship ${n}`)];

async function* shipsMany(ctx) {
  try {
    yield ctx.callActivity("pay", "card");
  } catch (error) {
    yield ctx.callActivity("mail", "sorry");
    throw error;
  }
  yield whenAll(parcels.map((n) => ctx.callActivity("ship", n)));
}

// A story yields its decisions when its run is to be rewound. All nodes are killed right after that.
const stories = {
  async *"payouts with newGuid() as their reference"(order) {
    await order.fails("pay ann", paysEach((ctx) => ctx.newGuid()));
    await order.reaches("proposed", ["pay overtaken", "pay unclaimed"], ["pay bob", "pay cy"], ["decision"]);
    yield "run-again=pay";
    const [bob] = await order.reaches("parked", ["pay other-input", "pay unclaimed"], ["pay bob", "pay cy", "pay ann"]);
    const [before, now] = [bob.input, bob.newInput].map((input) => JSON.parse(atob(input)));
    assert.deepEqual([before.to, now.to], ["bob", "bob"]);
    assert.notEqual(before.reference, now.reference);
    yield "keep-result=pay";
    await order.ends("COMPLETED", ["pay ann", "pay bob", "pay cy"]);
  },

  async *"a refund in a catch"(order) {
    await order.fails("ship parcel", async function* (ctx) {
      yield ctx.callActivity("pay", "card");
      try {
        yield ctx.callActivity("ship", "parcel");
      } catch (error) {
        yield ctx.callActivity("refund", "card");
        throw error;
      }
    });
    const refunded = ["pay card", "refund card"];
    await order.reaches("proposed", ["pay result-kept", "ship overtaken", "refund unclaimed"], refunded, ["decision"]);
    yield "keep-failure=ship";
    await order.ends("FAILED", refunded);
  },

  async *"a worker with the old code lets the run go on"(order) {
    const [old, changed] = [paysEach(() => 1), paysEach(() => 2)];
    await order.fails("pay ann", old);
    await order.deploy(changed);
    yield "run-again=pay";
    await order.reaches("parked", ["pay other-input", "pay unclaimed"], ["pay bob", "pay cy", "pay ann"]);
    await order.deploy(old);
    await order.ends("COMPLETED", ["pay ann", "pay bob", "pay cy"]);
  },

  async *"a decision releases many steps of a parked run"(order) {
    await order.fails("pay card", shipsMany);
    yield "run-again=pay";
    await order.reaches("parked", ["mail unclaimed", "ship new"], ["mail sorry", "pay card"]);
    yield "ignore=mail";
    await order.ends("COMPLETED", allShipped);
  },

  async *"decisions release the steps of a run that is not parked"(order) {
    await order.fails("pay card", async function* (ctx) {
      const audited = ctx.callActivity("audit");
      yield* shipsMany(ctx);
      yield audited;
    });
    yield "run-again=audit&run-again=pay";
    await until(async () => (await order.plan()).moreSteps);
    await order.reaches("claiming", ["mail unclaimed", "ship new"], ["mail sorry", "pay card"]);
    yield "ignore=mail";
    await until(() => order.effects.length >= allShipped.length);
    order.audit.resolve();
    await order.ends("COMPLETED", allShipped);
  },
};

export const killingCases = {
  // The stories share their kills, which take most of the time.
  async "rewinds repeat no effect"() {
    const all = Object.values(stories).map((tell) => {
      const order = new Order();
      return { order, story: tell(order) };
    });
    try {
      for (;;) {
        const next = await Promise.all(all.map(({ story }) => story.next()));
        if (next.every(({ done }) => done)) return;
        await Promise.all(next.map(({ done, value }, i) => done || all[i].order.rewind(value)));
        for (const action of ["kill", "start"]) await Promise.all(nodes.map((node) => control(`${action}/${node}`)));
        await control("ready");
      }
    } finally {
      for (const { order } of all) order.hub.close();
    }
  },
};
