// The worker that calls those of the other languages in e2e/languages, and that they call.
import { Activity, defineError, Entity, Operation, Orchestrator, Worker } from "@reprise-run/sdk";
import { z } from "zod";

const OverLimit = defineError("over-limit", { data: z.object({ limit: z.number() }) });
const payment = { input: z.object({ payer: z.string(), cents: z.number() }), output: z.string() };

const stepsOf = (language: string) => {
  const till = new Entity(`${language}.till`, { state: z.number(), initial: 0 });
  return {
    till,
    activity: new Activity(`${language}.activity`, payment),
    child: new Orchestrator(`${language}.child`, payment),
    operation: new Operation(till, "pay", payment),
  };
};

function pay(_: unknown, { payer, cents }: z.infer<typeof payment.input>): string {
  if (cents > 100) throw new OverLimit("that is too much", { data: { limit: 100 } });
  return `typescript took ${cents} from ${payer}`;
}

const worker = new Worker();
const own = stepsOf("typescript");
worker.bind(own.activity, pay);
worker.bind(own.child, (o, input) => own.activity.call(o, input));
worker.bind(own.operation, pay);
worker.bind(new Orchestrator("typescript.caller", { input: z.string(), output: z.array(z.string()) }), async (o, language) => {
  const { till, activity, child, operation } = stepsOf(language);
  const answers: string[] = [];
  for (const cents of [7, 101]) {
    const input = { payer: "Zoë <&>", cents };
    for (const call of [() => activity.call(o, input), () => child.call(o, input), () => operation.call(o, till.key("a"), input)]) {
      try {
        answers.push(await call());
      } catch (error) {
        if (!(error instanceof OverLimit)) throw error;
        answers.push(`the limit is ${error.data.limit}`);
      }
    }
  }
  return answers;
});
await worker.run();
