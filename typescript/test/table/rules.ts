// The scenarios of the four rules.
import { type Orchestration, Canceled, Saga, Timeout } from "@reprise-run/sdk";
import { Account, Child, Declined, No, scenario, Stubborn, Undo, Work, Yes } from "./steps.ts";

async function twoSteps(o: Orchestration, name: string): Promise<string> {
  await Work.call(o, `${name}1`);
  return Work.call(o, `${name}2`);
}

scenario("early-return", (o) => {
  Work.start(o, "a");
  return "early";
});

scenario("one-of-two", (o) => {
  Work.start(o, "a");
  return Work.call(o, "b");
});

scenario("idle-branch", (o) => {
  void Yes.wait(o).then(() => Work.call(o, "b"));
  return Work.call(o, "a");
});

scenario("busy-branch", (o) => {
  void o.go(() => twoSteps(o, "a"));
  return Yes.wait(o);
});

scenario("branches", async (o) => {
  await Promise.all([twoSteps(o, "a"), twoSteps(o, "b")]);
  return Work.call(o, "c");
});

scenario("caught-branches", async (o) => {
  try {
    await o.scope((o) => Promise.all([twoSteps(o, "a"), twoSteps(o, "b")]));
  } catch (error) {
    if (!(error instanceof Declined)) throw error;
  }
  return Work.call(o, "c");
});

scenario("scope", async (o) => {
  await o.scope((o) => void Work.start(o, "a"));
  return Work.call(o, "b");
});

scenario("competing-branches", async (o) => {
  let winner = "";
  await o.scope((o) => Promise.allSettled(["a", "b"].map(async (name) => {
    winner = await twoSteps(o, name);
    o.cancel();
  })));
  return winner;
});

scenario("background", async (o) => {
  await o.scope((o) => {
    o.background(async (inner) => {
      try {
        await twoSteps(inner, "lease");
      } catch (error) {
        if (!(error instanceof Declined)) throw error;
        o.cancel();
      }
    });
    return Work.call(o, "a");
  });
  return Work.call(o, "b");
});

scenario("two-steps", (o) => twoSteps(o, "a"));

scenario("stubborn", (o) => Stubborn.call(o, "a"));

async function withCleanup(o: Orchestration, step: string): Promise<string> {
  try {
    return await Work.call(o, step);
  } finally {
    await Undo.call(o, step).catch(() => undefined);
  }
}

async function withShieldedCleanup(o: Orchestration, step: string): Promise<string> {
  try {
    return await Work.call(o, step);
  } finally {
    await o.shielded((o) => Undo.call(o, step));
  }
}

scenario("cleanup", (o) => withCleanup(o, "a"));

async function waitWithCleanup(o: Orchestration): Promise<string> {
  try {
    return await Yes.wait(o);
  } finally {
    await Undo.call(o, "a");
  }
}

scenario("cleanup-after-wait", waitWithCleanup);

scenario("cleanup-in-catch", async (o) => {
  try {
    return await Yes.wait(o);
  } catch (error) {
    await Undo.call(o, "a");
    throw error;
  }
});

scenario("cleanup-within", async (o) => {
  try {
    return await o.within("1s", waitWithCleanup);
  } catch (error) {
    if (!(error instanceof Timeout)) throw error;
    return "late";
  }
});

scenario("shielded-cleanup", (o) => withShieldedCleanup(o, "a"));

async function inBranches(branch: (name: string) => Promise<unknown>): Promise<string> {
  await Promise.all(["a", "b"].map(branch));
  return "both";
}

async function sagaSteps(saga: Saga, name: string): Promise<void> {
  await saga.call(Work, Undo, `${name}1`);
  await saga.call(Work, Undo, `${name}2`);
}

scenario("sagas-in-branches", (o) => inBranches((name) => Saga.run(o, (saga) => sagaSteps(saga, name))));

scenario("branches-in-saga", (o) => Saga.run(o, (saga) => inBranches((name) => sagaSteps(saga, name))));

scenario("cleanups-in-branches", (o) => inBranches((name) => withCleanup(o, name)));

scenario("shields-in-branches", (o) => inBranches((name) => withShieldedCleanup(o, name)));

scenario("events-in-branches", (o) => inBranches(async (name) => {
  await Yes.wait(o);
  await Work.call(o, name);
}));

scenario("section-in-branch", async (o) => {
  await Promise.all([twoSteps(o, "a"), o.critical([Account.key(o.instanceId)], (o) => twoSteps(o, "b"))]);
  return "both";
});

scenario("children-in-branches", (o) => inBranches((name) => Child.call(o, name, { id: o.instanceId + name })));

scenario("ignored-cancellation", async (o) => {
  try {
    return await Yes.wait(o);
  } catch (error) {
    if (!(error instanceof Canceled)) throw error;
    return "ignored";
  }
});

scenario("own-error", async (o) => {
  Work.start(o, "a");
  await Yes.wait(o);
  throw new Declined("it was declined");
});

scenario("wrapped-error", async (o) => {
  try {
    return await Work.call(o, "a");
  } catch (cause) {
    throw new Error("charge the card", { cause });
  }
});

scenario("first-message", async (o) => {
  await Work.call(o, "a");
  const votes = [Yes.receive(o), No.receive(o)];
  return await votes[await o.race(votes)] ?? "";
});

scenario("deadline", async (o) => {
  const deadline = o.timer(10);
  await Work.call(o, "a");
  const vote = Yes.receive(o);
  return (await o.race([vote, deadline])) === 0 ? vote : "too late";
});

scenario("loser", async (o) => {
  No.receive(o);
  await o.race([Yes.receive(o), o.timer(1)]);
  await Work.call(o, "a");
  return `${await Yes.wait(o)} ${await No.tryReceive(o) ?? "nothing"}`;
});

scenario("within", async (o) => {
  let inside = "";
  try {
    await o.within(10, async (o) => {
      try {
        inside = await Yes.wait(o, { timeout: "14d" }) ?? "timeout";
      } catch (error) {
        if (error instanceof Canceled) inside = "canceled";
        throw error;
      }
    });
  } catch (error) {
    if (!(error instanceof Timeout)) throw error;
    return `${inside} inside, timeout outside`;
  }
  return inside;
});

scenario("long-limit", (o) => o.within("1h", (o) => Yes.wait(o)));
