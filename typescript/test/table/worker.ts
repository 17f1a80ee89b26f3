// The worker for the table of scenarios in e2e/languages.
import "./features.ts";
import "./rules.ts";
import { worker } from "./steps.ts";

await worker.run();
