// Places an order, and waits for its end: node buy.ts order-1 9000
import { Client, Ended } from "@reprise-run/sdk";
import { Checkout } from "./checkout.ts";

const [id, cents = ""] = process.argv.slice(2);
if (!id || !/^\d+$/.test(cents)) {
  console.error("usage: node buy.ts ORDER CENTS");
  process.exit(2);
}

await using client = new Client();
try {
  const run = await client.start(Checkout, id, { id, cents: Number(cents) }, { once: true });
  console.log(await run.result());
} catch (error) {
  if (!(error instanceof Ended)) throw error;
  console.error(error.message);
  process.exitCode = 1;
}
