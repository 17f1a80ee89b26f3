// Runs the agent and the saga until Ctrl-C. Start as many as you like.
import { Worker } from "@reprise-run/sdk";
import { registerAgent } from "./agent.ts";
import { registerCheckout } from "./checkout.ts";
import { mockModel } from "./model.ts";
import { Shop } from "./shop.ts";

const shop = new Shop();
const worker = new Worker();
registerAgent(worker, mockModel(150), shop);
registerCheckout(worker, shop);
await worker.run();
