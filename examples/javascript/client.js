// The client starts the orchestrations of worker.js and prints their results.
import { EntityInstanceId, TaskHubGrpcClient } from "@microsoft/durabletask-js";
import { connection } from "./connection.js";

const client = new TaskHubGrpcClient(connection);

async function resultOf(id) {
  const state = await client.waitForOrchestrationCompletion(id);
  state.raiseIfFailed();
  return JSON.parse(state.serializedOutput);
}

const counting = await client.scheduleNewOrchestration("countWords", ["to be", "or not", "to be"]);
console.log("words:", await resultOf(counting));

const expense = await client.scheduleNewOrchestration("expense", { employee: "ann", amount: 120 });
await client.raiseOrchestrationEvent(expense, "decision", { approved: true });
console.log("expense:", await resultOf(expense));

const account = await client.getEntity(new EntityInstanceId("account", "ann"));
console.log("balance:", account.state.balance);

const welcome = await client.scheduleNewOrchestration("welcome", "Ann");
console.log("from Go:", await resultOf(welcome));

await client.stop();
