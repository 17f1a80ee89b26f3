/* eslint-disable @typescript-eslint/await-thenable -- some tests make this mistake on purpose */
import assert from "node:assert/strict";
import { test } from "node:test";
import { type OrchestrationContext, whenAll, whenAny } from "@microsoft/durabletask-js";
import { Activity, ExternalEvent, isOutcomeUnknown, resultOf, Saga, shielded } from "../src/index.ts";
import { Turns } from "./turns.ts";

const activity = (name: string) => new Activity<unknown, string>(name);
const [Charge, Refund, Reserve, Release, Ship] = [activity("charge"), activity("refund"), activity("reserve"), activity("release"), activity("ship")];
const Approval = new ExternalEvent<boolean>("Approval");

async function* order(o: OrchestrationContext) {
  const paid = Charge.start(o, 1);
  yield* Reserve.call(o, 1);
  yield paid;
  yield* Ship.call(o, 1);
}

const both = "start => charge, reserve";

test("a task that has failed before its yield throws", async () => {
  for (const host of ["plain", "descriptor"] as const) {
    await new Turns(host, order).play(both, "fail charge =>", "ok reserve => TaskFailedError");
  }
});

test("a history that went on wrongly replays as recorded, and its next fault is repaired", async () => {
  for (const host of ["plain", "descriptor"] as const) {
    const run = new Turns("sdk", async function* (o) {
      try {
        for (;;) yield* order(o);
      } catch {
        return yield* Release.call(o, 1);
      }
    });
    await run.play(both, "fail charge =>", "ok reserve => ship");
    run.host = host;
    await run.play("ok ship => charge, reserve", "fail charge =>", "ok reserve => release");
    await run.play(`ok release => return "release done"`);
    assert.equal(run.status, undefined);
  }
});

test("old and new workers take turns, and each fault replays as it went", async () => {
  const run = new Turns("plain", async function* (o) {
    o.setCustomStatus(7);
    const paid = Charge.start(o, 1);
    yield* Reserve.call(o, 1);
    try {
      yield paid;
    } catch {
      // the code decides the same with and without the repair
    }
    yield* order(o);
  });
  await run.play(both, "fail charge =>", "ok reserve => charge, reserve");
  assert.equal(run.status, `{"reprise.repaired":[1,1],"status":7}`);
  run.host = "sdk";
  await run.play("fail charge =>", "ok reserve => ship");
  run.host = "plain";
  await run.play("ok ship => return");
});

test("no fault is repaired if the server cannot record that", async () => {
  const run = new Turns("plain", order);
  run.properties.clear();
  await run.play(both, "fail charge =>", "ok reserve => ship");
  assert.equal(run.status, undefined);
  run.host = "descriptor";
  await run.play("ok ship => return");
});

test("a run records nothing where the SDK is right", async () => {
  const run = new Turns("plain", async function* (o) {
    for (const task of [Charge.start(o, 1), Reserve.start(o, 1)]) {
      try {
        yield task;
      } catch {
        Release.start(o, 1);
      }
    }
    yield* Ship.call(o, 1);
  });
  await run.play(both, "fail reserve =>", "fail charge => release, release, ship");
  run.host = "sdk";
  await run.play("ok ship => return");
});

test("a whenAll throws for tasks that have already failed, and ends although a whenAny shares its task", async () => {
  async function* late(o: OrchestrationContext) {
    const paid = Charge.start(o, 1);
    yield* Reserve.call(o, 1);
    yield whenAll([paid]);
  }
  await new Turns("sdk", late).play(both, "fail charge =>", "ok reserve => return");
  await new Turns("plain", late).play(both, "fail charge =>", "ok reserve => AggregateError");
  async function* shared(o: OrchestrationContext) {
    const tasks = [Charge.start(o, 1), Reserve.start(o, 1)];
    const all = whenAll(tasks);
    yield whenAny(tasks);
    return yield* resultOf(all);
  }
  await new Turns("sdk", shared).play(both, "ok reserve =>", "ok charge =>");
  await new Turns("plain", shared).play(both, "ok reserve =>", `ok charge => return ["charge done","reserve done"]`);
});

test("a call without yield* fails before the next step, and says what to write", async () => {
  const mistakes = [
    async (o: OrchestrationContext) => ({ paid: await Charge.call(o, 1) }),
    async function* (o: OrchestrationContext) {
      await Charge.call(o, 1);
      yield* Ship.call(o, 1);
    },
    async function* (o: OrchestrationContext) {
      await Approval.wait(o);
      yield* Ship.call(o, 1);
    },
    async function* (o: OrchestrationContext) {
      yield Charge.call(o, 1);
    },
    function* (o: OrchestrationContext) {
      yield Charge.call(o, 1);
    },
    function* (o: OrchestrationContext) {
      yield* Charge.call(o, 1) as unknown as Iterable<unknown>;
    },
  ];
  for (const run of mistakes.flatMap((code) => [new Turns("plain", code), new Turns("descriptor", code)])) {
    await run.play("start => TypeError");
    assert.match(run.actions.get("end")?.getCompleteorchestration()?.getFailuredetails()?.getErrormessage() ?? "", /write .*"async function\*"/);
  }
  await new Turns("descriptor", (o) => void Charge.call(o, 1)).play("start => TypeError");
  await new Turns("plain", async (o) => ({ paid: await resultOf(Charge.start(o, 1)) })).play("start => charge, TypeError");
});

test("a function* runs, and so do calls that are returned or kept for later", async () => {
  function* plain(o: OrchestrationContext) {
    yield Charge.start(o, 1);
  }
  await new Turns("sdk", plain).play("start => return {}");
  await new Turns("plain", plain).play("start => charge", "ok charge => return");
  for (const host of ["sdk", "plain", "descriptor"] as const) {
    await new Turns(host, async (o) => Charge.call(o, 1)).play("start => charge", `ok charge => return "charge done"`);
  }
  await new Turns("plain", async function* (o) {
    for (const call of [Charge.call(o, 1), Ship.call(o, 1)]) yield* call;
  }).play("start => charge", "ok charge => ship", "ok ship => return");
});

test("a wait that has timed out takes no event", async () => {
  async function* remind(o: OrchestrationContext) {
    while ((yield* Approval.wait(o, { timeout: "1h" })) === undefined) yield* Reserve.call(o, 1);
  }
  const timedOut = ["start => timer", "fire timer => reserve"];
  await new Turns("plain", remind).play(...timedOut, "raise approval =>", "ok reserve => return");
  await new Turns("plain", remind).play(...timedOut, "ok reserve => timer", "raise approval => return");
});

test("an unknown outcome shows through a whenAll and a cancellation", async () => {
  async function* ask(o: OrchestrationContext) {
    try {
      yield whenAll([Charge.start(o, 1)]);
    } catch (error) {
      return isOutcomeUnknown(error);
    }
  }
  await new Turns("plain", ask).play("start => charge", "fail charge => return false");
  await new Turns("descriptor", ask).play("start => charge", "cancel =>", "lose charge => return true");
});

function fulfil(o: OrchestrationContext) {
  return Saga.run(o, async function* (saga) {
    const item = { count: 1 };
    saga.start(Charge, (payment) => Refund.call(o, payment), item);
    yield* saga.call(Reserve, Release, item);
    item.count++;
    yield* Approval.wait(o);
    yield* Ship.call(o, 1);
  });
}

const approved = ["ok charge =>", "ok reserve =>", "raise approval => ship"];
const undone = (end: string) => ["ok release => refund", `ok refund => ${end}`];

for (const [name, story] of Object.entries({
  "ends whole": [...approved, "ok ship => return"],
  "waits for a parallel step, and skips a clear failure": ["fail reserve =>", "ok charge => refund", "ok refund => TaskFailedError"],
  "undoes unknown outcomes": ["lose reserve =>", "lose charge => release", ...undone("TaskFailedError")],
  "goes on after a failed undo": [...approved, "fail ship => release", "fail release => refund", "ok refund => CompensationError"],
  "notices a step that nobody waits for": [...approved.slice(1), "ok ship =>", "fail charge => release", "ok release => TaskFailedError"],
  "is canceled in a wait": ["ok charge =>", "ok reserve =>", "cancel => release", ...undone("RepriseCanceled")],
  "begins no step after a cancellation": ["raise approval =>", "cancel =>", "ok reserve =>", "ok charge => release", ...undone("RepriseCanceled")],
  "completes if its last step succeeds after a cancellation": [...approved, "cancel =>", "ok ship => return"],
  "is not interrupted while it undoes": [...approved, "fail ship => release", "cancel =>", ...undone("TaskFailedError")],
})) {
  test(`a saga ${name}`, () => new Turns("descriptor", fulfil).play(both, ...story));
}

test("an undo gets the step's input or output, and names its step to the server", async () => {
  const run = new Turns("descriptor", fulfil);
  await run.play(both, ...approved, "fail ship => release", ...undone("TaskFailedError"));
  const call = (name: string) => run.actions.get(name)?.getScheduletask();
  const tags = (tag: string, ...names: string[]) => names.map((name) => call(name)?.getTagsMap().get(tag));
  assert.deepEqual(["release", "refund"].map((name) => call(name)?.getInput()?.getValue()), [`{"count":1}`, `"charge done"`]);
  assert.deepEqual(tags("reprise.step", "charge", "reserve", "ship"), ["1", "2", undefined]);
  assert.deepEqual(tags("reprise.undoes", "refund", "release"), ["1", "2"]);
  await new Turns("plain", fulfil).play("start => TypeError");
});

test("clean-up runs after a cancellation, and a shield delays one", async () => {
  async function* work(o: OrchestrationContext) {
    try {
      yield* Charge.call(o, 1);
      yield* shielded(o, () => Reserve.call(o, 1));
      yield o.createTimer(60);
    } finally {
      yield* Refund.call(o, 1);
    }
  }
  const end = "ok refund => RepriseCanceled";
  await new Turns("descriptor", work).play("start => charge", "cancel =>", "fail charge => refund", end);
  await new Turns("descriptor", work).play("start => charge", "cancel =>", "ok charge => reserve", "ok reserve => timer, refund", end);
});

test("an event is read if its wait has ended a yield, or the code has asked for its result", async () => {
  const run = new Turns("descriptor", async function* (o) {
    const [asked, both] = [o.waitForExternalEvent("asked"), whenAll([o.waitForExternalEvent("unseen")])];
    yield whenAny([o.waitForExternalEvent("lost"), o.waitForExternalEvent("won")]);
    yield* Ship.call(o, 1);
    return [asked.result as boolean, both.isComplete];
  });
  await run.play("start =>", "raise early =>", "raise Won => ship", "raise lost =>", "raise asked =>", "raise unseen =>");
  assert.match(run.status ?? "", /"unread":\[0,2,3,4]/);
  await run.play("ok ship => return [true,true]");
  assert.match(run.status ?? "", /"unread":\[0,2,4]/);
});

test("continueAsNew keeps the unread events in their order, unless the code says no", async () => {
  for (const [keep, want] of [[undefined, "a B a"], [true, "a B a"], [false, ""]] as const) {
    const run = new Turns("descriptor", async function* (o) {
      o.waitForExternalEvent("b");
      yield* Approval.wait(o);
      o.continueAsNew(1, keep as boolean);
    });
    await run.play("start =>", "raise a =>", "raise B =>", "raise a =>", "raise approval => return 1");
    const carried = run.actions.get("end")?.getCompleteorchestration()?.getCarryovereventsList();
    assert.equal(carried?.map((event) => event.getEventraised()?.getName()).join(" "), want);
  }
});
