import { Activity, Orchestrator, unchecked } from "@reprise-run/sdk";
import { TestNode } from "@reprise-run/sdk/testing";

const texts = { input: unchecked<string>(), output: unchecked<string>() };
const Greet = new Activity("greet", texts);
const Welcome = new Orchestrator("welcome", texts);

await using node = new TestNode();
node.bind(Greet, (_, name) => `Hello, ${name}!`);
node.bind(Welcome, async (o, name) => {
  await o.sleep("3d");
  return Greet.call(o, name);
});
console.log(await node.run(Welcome, "Tokyo"));
