// The worker runs the code. Start as many workers as you like, and kill them at any time.
import { EntityInstanceId, TaskEntity, TaskHubGrpcWorker, whenAll, whenAny } from "@microsoft/durabletask-js";
import { connection } from "./connection.js";

// Fan-out: the activities run in parallel, on all workers.
async function* countWords(ctx, lines) {
  const counts = yield whenAll(lines.map((line) => ctx.callActivity(countLine, line)));
  return counts.reduce((sum, count) => sum + count, 0);
}

function countLine(_, line) {
  return line.split(" ").length;
}

// Human approval: wait for a decision, but for three days at most.
async function* expense(ctx, { employee, amount }) {
  const decision = ctx.waitForExternalEvent("decision");
  const deadline = ctx.createTimer(3 * 24 * 60 * 60);
  if ((yield whenAny([decision, deadline])) === deadline) return "expired";
  deadline.cancel();
  if (!decision.getResult().approved) return "rejected";
  yield ctx.entities.callEntity(new EntityInstanceId("account", employee), "deposit", amount);
  return "paid";
}

// An entity: state with operations that run one at a time.
class Account extends TaskEntity {
  initializeState() {
    return { balance: 0 };
  }

  deposit(amount) {
    this.state.balance += amount;
  }
}

// The activity "hello.greet" is Go code in the nodes of "reprise up".
async function* welcome(ctx, name) {
  return yield ctx.callActivity("hello.greet", name);
}

const worker = new TaskHubGrpcWorker({ ...connection, workItemFilters: "auto" }); // takes only its own names
worker.addOrchestrator(countWords);
worker.addActivity(countLine);
worker.addOrchestrator(expense);
worker.addNamedEntity("account", () => new Account());
worker.addOrchestrator(welcome);
await worker.start();
console.log("The worker runs. Ctrl-C stops it.");
