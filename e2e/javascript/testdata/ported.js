// The saga of released.js on today's package. Its argument ends all its names.
import { Activity, defineError, Orchestrator, Saga, unchecked, Worker } from "../../../typescript/dist/index.js";

const { NODE, BANK_URL } = process.env;
const suffix = process.argv[2];
const input = unchecked();
const Book = new Activity(`open.book${suffix}`, { input });
const Unbook = new Activity(`open.unbook${suffix}`, { input });
const Declined = defineError("declined");

async function book({ instanceId, key, signal }, step) {
  const query = new URLSearchParams({ run: instanceId, step, key, release: "ported" });
  const answer = await fetch(`${BANK_URL}?${query}`, { method: "POST", signal });
  if (!answer.ok) throw new Declined(`the bank has declined ${step}`);
}

const worker = new Worker({ addresses: [NODE] });
worker.bind(Book, book);
worker.bind(Unbook, (attempt, step) => book(attempt, `-${step}`));
worker.bind(new Orchestrator(`open.saga${suffix}`, { input }), (o, steps) =>
  Saga.run(o, async (saga) => {
    for (const step of steps.split(" ")) await saga.call(Book, Unbook, step);
  }),
);

process.stdin.on("end", () => process.exit()).resume(); // the test has ended
await worker.start();
