// The orchestrators, activities and entities that every worker of the tests has.
import { EntityInstanceId, TaskEntity } from "@microsoft/durabletask-js";

export const counter = (key) => new EntityInstanceId("Counter", key);

class Counter extends TaskEntity {
  initializeState() {
    return 0;
  }
  add(n) {
    return (this.state += n);
  }
  // The state shows the order of these operations.
  append(digit) {
    return (this.state = 10 * this.state + digit);
  }
  spoil(why) {
    this.state = -1;
    this.context.signalEntity(counter("spoiled"), "add", 1);
    throw new RangeError(why);
  }
  forward({ key, at }) {
    this.context.signalEntity(counter(key), "add", 1, { signalTime: at && new Date(at) });
  }
  launch({ name, input, at }) {
    return this.context.scheduleNewOrchestration(name, input, { startAt: at && new Date(at) });
  }
}

const common = {
  double: (_, n) => 2 * n,
  same: (_, value) => value,
  refuse(_, why) {
    throw new RangeError(why);
  },
  async *echoes(_, value) {
    return value;
  },
  async *doubles(ctx, n) {
    return yield ctx.callActivity("double", n);
  },
  async *fails(_, why) {
    throw new RangeError(why);
  },
  async *waits(ctx) {
    return yield ctx.waitForExternalEvent("go");
  },
  async *collects(ctx, n) {
    const all = [];
    while (all.length < n) all.push(yield ctx.waitForExternalEvent("item"));
    return all;
  },
  async *tellsTime(ctx) {
    return ctx.currentUtcDateTime.getTime();
  },
  async *callsChild(ctx, { name, input, ...options }) {
    return yield ctx.callSubOrchestrator(name, input, options);
  },
  async *callsCounter(ctx, [key, operation, input]) {
    return yield ctx.entities.callEntity(counter(key), operation, input);
  },
};

// register adds the common code and more to a worker. Generators are orchestrators; other
// functions are activities.
export function register(worker, more) {
  worker.addNamedEntity("Counter", () => new Counter());
  for (const [name, f] of Object.entries({ ...common, ...more })) {
    if (f.constructor.name === "AsyncGeneratorFunction") worker.addNamedOrchestrator(name, f);
    else worker.addNamedActivity(name, f);
  }
}
