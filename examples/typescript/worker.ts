// Runs the agent and the saga until Ctrl-C. Start as many as you like.
import { Worker } from "@reprise-run/durabletask";
import { register } from "./agent.ts";
import { registerCheckout } from "./checkout.ts";
import { Provider } from "./provider.ts";
import { connection, providerUrl } from "./settings.ts";
import { Shop } from "./shop.ts";

const worker = new Worker(connection);
register(worker, new Provider(providerUrl));
registerCheckout(worker, new Shop(providerUrl));
await worker.start();
console.log("The worker has started.");

for (const signal of ["SIGINT", "SIGTERM"]) {
  process.once(signal, () => void worker.stop().then(() => process.exit()));
}
