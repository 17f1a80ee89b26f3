import assert from "node:assert/strict";
import { test } from "node:test";
import { recommended } from "@reprise-run/sdk/eslint";
import { Linter } from "eslint";
import ts from "typescript-eslint";

test("the rule reports clocks, random numbers and timers only in orchestrators", () => {
  const lines = [
    "worker.bind(A, async (o) => Date.now()); // wrong",
    "worker.bindOrchestrator(A, async (context) => [1].map(() => Math.random())); // wrong",
    "function helper(run: Orchestration) { return new Date(); } // wrong",
    "async function plain(o) { setTimeout(f, 1); } // wrong",
    "const id = (o) => crypto.randomUUID(); // wrong",
    "function later(o: Orchestration) { return new Date(o.now().getTime() + 1); }",
    "worker.bind(B, async (attempt) => Date.now());",
    "orders.map((o) => Date.now());",
    "function age(o: Order) { return Date.now(); }",
  ];
  const problems = new Linter().verify(lines.join("\n"), [recommended, { languageOptions: { parser: ts.parser } }]);
  assert.deepEqual(problems.map(({ line }) => lines[line - 1]), lines.filter((line) => line.endsWith("// wrong")));
  assert.match(problems[0]?.message ?? "", /Use o\.now\(\)/);
});

test("a catch must test its error before it runs a step", () => {
  const lines = [
    "async function a(o) { try { f(); } catch (e) { await Refund.call(o); throw e; } } // wrong",
    "async function b(o) { try { f(); } catch { await o.shielded((inner) => Refund.call(inner)); } } // wrong",
    "async function c(o) { await pay(o).catch(() => refund(o)); } // wrong",
    "async function d(o) { try { f(); } catch (e) { await refund(o); if (!(e instanceof Declined)) throw e; } } // wrong",
    "async function e(o) { try { f(); } catch (e) { if (!(e instanceof RepriseError)) throw e; await Refund.call(o); } }",
    "async function g(o) { try { f(); } catch (e) { o.log.warn('no'); throw e; } finally { await Release.call(o); } }",
    "async function h(attempt) { try { f(); } catch { Server.start(); } }",
  ];
  const problems = new Linter().verify(lines.join("\n"), [recommended]);
  assert.deepEqual(problems.map(({ line }) => lines[line - 1]), lines.filter((line) => line.endsWith("// wrong")));
});
