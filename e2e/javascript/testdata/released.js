// A worker on the TypeScript package of release 0.6. TestRunsOfTheOldTypeScriptPackage puts that package beside it.
import { Activity, ExternalEvent, Orchestrator, RepriseDoNotRetry, Saga, Stream, Worker } from "./src/index.ts";

const { NODE, HTTP_URL, BANK_URL } = process.env;
const Book = new Activity("open.book");
const Unbook = new Activity("open.unbook");
const Write = new Activity("open.write");
const Beat = new Activity("open.beat", { attempts: 3, backoff: "10ms", heartbeatTimeout: "5m" });
const GoOn = new ExternalEvent("open.go-on");
const Words = new Stream("open.words");

async function book({ instanceId, key, signal }, step) {
  const query = new URLSearchParams({ run: instanceId, step, key, release: "old" });
  const answer = await fetch(`${BANK_URL}?${query}`, { method: "POST", signal });
  if (!answer.ok) throw new RepriseDoNotRetry(`the bank has declined ${step}`);
}

const worker = new Worker({ hostAddress: NODE, httpUrls: [HTTP_URL] });
worker.bind(Book, book);
worker.bind(Unbook, (attempt, step) => book(attempt, `-${step}`));
worker.bind(Write, async (attempt, step) => {
  await Words.write(attempt, `${step}-before`);
  await book(attempt, step);
  await Words.write(attempt, `${step}-after`);
});

// It has only the attempts that it needs if no progress is lost.
worker.bind(Beat, async (attempt, step) => {
  if (attempt.progress === "booked") return;
  if (attempt.progress === "begun") await book(attempt, step);
  attempt.heartbeat(attempt.progress ? "booked" : "begun");
  throw new Error("the next attempt goes on");
});

// The steps after "then" are those of the next execution.
worker.bindOrchestrator(new Orchestrator("open.saga"), async function* (o, input) {
  const [steps, next] = input.split(" then ");
  yield* Saga.run(o, async function* (saga) {
    for (const step of steps.split(" ")) {
      if (step === "away") yield* GoOn.wait(o);
      else if (step[0] === "p") yield* Words.publish(o, step);
      else if (step[0] === "w") yield* Write.call(o, step);
      else if (step[0] === "h") yield* Beat.call(o, step);
      else yield* saga.call(Book, Unbook, step);
    }
  });
  if (next) o.continueAsNew(next, true);
});

// Without a descriptor, a run has no edition.
worker.addNamedOrchestrator("open.steps", async function* (o, steps) {
  for (const step of steps.split(" ")) yield* Book.call(o, step);
});

process.stdin.on("end", () => process.exit()).resume(); // the test has ended
await worker.start();
