import assert from "node:assert/strict";
import { test } from "node:test";
import { type OrchestrationContext, type Task, whenAny } from "@microsoft/durabletask-js";
import manifest from "../package.json" with { type: "json" };
import { Activity, isOutcomeUnknown, Saga, type Steps } from "../src/index.ts";
import { Turns } from "./turns.ts";

const activity = (name: string) => new Activity<unknown, string>(name);
const [Charge, Other, Refund, Ship] = [activity("charge"), activity("other"), activity("refund"), activity("ship")];

type Body = (o: OrchestrationContext, saga: Saga) => Steps<unknown>;
const inSaga = (body: Body) => new Turns("descriptor", (o) => Saga.run(o, (saga) => body(o, saga)));

async function* succeeds(steps: () => Steps<unknown>): Steps<boolean> {
  try {
    yield* steps();
    return true;
  } catch {
    return false;
  }
}

test("nothing begins after a failed step has won a whenAny", () =>
  inSaga(async function* (o, saga) {
    yield whenAny([saga.start(Charge, Refund, 1), o.createTimer(1)]);
    yield* Ship.call(o, 1);
  }).play("start => charge, timer", "fail charge => TaskFailedError"));

test("nothing waits after a failed step has won a whenAny", () =>
  inSaga(async function* (o, saga) {
    yield whenAny([saga.start(Charge, Refund, 1), o.createTimer(1)]);
    yield o.waitForExternalEvent("paid");
  }).play("start => charge, timer", "fail charge => TaskFailedError"));

test("a failure at the end of a saga cancels an older step", async () => {
  const run = inSaga(async function* (o, saga) {
    saga.start(Other, Refund, 1);
    saga.start(Charge, Refund, 1);
    yield o.createTimer(1);
  });
  await run.play("start => other, charge, timer", "fire timer =>", "fail charge =>");
  assert.match(run.status ?? "", /"cancel":\[1\]/);
});

test("no catch in a saga swallows a cancellation, even in an endless loop", async () => {
  for (const tries of [2, Infinity]) {
    await inSaga(async function* (o, saga) {
      for (let i = 0; i < tries; i++) if (yield* succeeds(() => saga.call(Charge, Refund, 1))) break;
      yield* Ship.call(o, 1);
    }).play("start => charge", "cancel =>", "lose charge => refund", "ok refund => RepriseCanceled");
  }
});

test("the code around a canceled saga can clean up", () =>
  new Turns("descriptor", async function* (o) {
    yield* succeeds(() => Saga.run(o, (saga) => saga.call(Charge, Refund, 1)));
    yield* Other.call(o, 1);
  }).play("start => charge", "cancel =>", "fail charge => other"));

test("saga.undo takes a step back before its fallback", async () => {
  const fallback: Body = async function* (o, saga) {
    const paid = saga.start(Charge, Refund, 1);
    yield whenAny([paid, o.createTimer(1)]);
    yield* saga.undo(paid);
    yield* saga.call(Other, Refund, 1);
  };
  const start = "start => charge, timer";
  await inSaga(fallback).play(start, "lose charge => refund", "ok refund => other", "fail other => TaskFailedError");
  await inSaga(fallback).play(start, "fire timer =>", "ok charge => refund", "fail refund => CompensationError");
  const run = inSaga(fallback);
  await run.play(start, "fire timer =>");
  assert.match(run.status ?? "", /"cancel":\[1\]/);
  await run.play("fail charge => other", "ok other => return");
});

for (const [name, mistake] of Object.entries<(o: OrchestrationContext) => unknown>({
  "a call without yield*": (o) => Other.call(o, 1),
  "a helper without yield*": (o) => succeeds(() => Other.call(o, 1)),
  "the SDK's retry": (o) => o.callActivity("other", 1, { retry: () => true }),
  "the SDK's retry of a child": (o) => o.callSubOrchestrator("other", 1, { retry: () => true }),
  continueAsNew: (o) => o.continueAsNew(1, false),
})) {
  test(`${name} undoes a saga, although the code catches the error`, () =>
    inSaga(async function* (o, saga) {
      yield* saga.call(Charge, Refund, 1);
      yield* succeeds(async function* () {
        yield mistake(o) as Task<unknown>;
      });
      yield* Ship.call(o, 1);
    }).play("start => charge", "ok charge => refund", "ok refund => TypeError"));
}

test("an unknown outcome outlasts the SDK's retries", () =>
  new Turns("plain", async function* (o) {
    try {
      yield o.callActivity("charge", 1, { retry: ({ lastAttemptNumber }) => lastAttemptNumber < 3 });
    } catch (error) {
      return isOutcomeUnknown(error);
    }
  }).play("start => charge", "lose charge => charge", "fail charge => charge", "fail charge => return true"));

test("code that does not fit its history fails with the error that parks a run", async () => {
  let step = Charge;
  const run = new Turns("descriptor", (o) => step.call(o, 1));
  await run.start();
  step = Other;
  await run.play("ok charge => NonDeterminismError");
});

test("the package allows only the SDK whose private members it is tested with", () => {
  assert.equal(manifest.peerDependencies["@microsoft/durabletask-js"], manifest.devDependencies["@microsoft/durabletask-js"]);
});

test("the server learns which sagas may still undo", async () => {
  const run = new Turns("descriptor", async function* (o) {
    yield* Saga.run(o, (saga) => saga.call(Charge, Refund, 1));
    yield* succeeds(() => Saga.run(o, (saga) => saga.call(Other, Refund, 1)));
    yield* Ship.call(o, 1);
  });
  for (const [turn, sagas] of Object.entries({
    "start => charge": `{"1":false}`,
    "ok charge => other": `{"1":true,"2":false}`,
    "lose other => refund": `{"2":false}`,
    "ok refund => ship": `{}`,
  })) {
    await run.play(turn);
    assert.equal(run.status, `{"reprise.edition":2,"sagas":${sagas}}`);
  }
  assert.equal(run.actions.get("other")?.getScheduletask()?.getTagsMap().get("reprise.saga"), "2");
});
