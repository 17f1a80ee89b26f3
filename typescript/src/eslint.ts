// An ESLint plugin that finds clocks, random numbers, timers and careless catches in orchestrators. It needs no type information.

/** The fields of a syntax node that the rule reads. */
interface Node {
  type: string;
  parent?: Node | null;
  name?: string;
  value?: unknown;
  computed?: boolean;
  object?: Node;
  property?: Node;
  callee?: Node;
  arguments?: Node[];
  params?: Node[];
  typeAnnotation?: Node;
  typeName?: Node;
  right?: Node;
  left?: Node;
  param?: Node | null;
  operator?: string;
}

interface Context {
  report(problem: { node: never; messageId: string; data: Record<string, string> }): void;
}

const advice: [RegExp, string][] = [
  [/^(Date|Date\.now|performance\.now|process\.(hrtime(\.bigint)?|uptime)|Temporal\.Now\.\w+)$/, "o.now()"],
  [/^(Math\.random|(crypto\.)?(getRandomValues|randomInt|randomBytes))$/, "o.random()"],
  [/^(crypto\.)?randomUUID$/, "o.newId()"],
  [/^(setTimeout|setInterval|setImmediate|AbortSignal\.timeout)$/, "o.sleep() or o.within()"],
  [/^fetch$/, "an activity"],
  [/^Promise\.(race|any)$/, "o.race()"],
];

function nameOf(node: Node | undefined): string {
  if (node?.type === "Identifier") return node.name ?? "";
  if (node?.type !== "MemberExpression" || node.computed) return "?";
  return `${nameOf(node.object)}.${nameOf(node.property)}`.replace(/^globalThis\./, "");
}

/** An orchestrator or its helper has a parameter of the type Orchestration, or a first one named o, or is given to bindOrchestrator. */
function isOrchestrator(node: Node): boolean {
  if (!node.type.includes("Function") || !node.params) return false;
  const typeOf = (param: Node) => {
    const name = param.typeAnnotation?.typeAnnotation?.typeName;
    return (name?.right ?? name)?.name;
  };
  if (node.params.some((param) => typeOf(param) === "Orchestration")) return true;
  const call = nameOf(node.parent?.callee);
  if (call.endsWith(".bindOrchestrator")) return true;
  const [first] = node.params;
  // Callbacks such as orders.map((o) => …) have such a parameter, too.
  return first?.name === "o" && !first.typeAnnotation && (!node.parent?.callee || /\.(bind|fake)$/.test(call));
}

function around(node: Node): Node[] {
  return node.parent ? [node.parent, ...around(node.parent)] : [];
}

const deterministic = {
  meta: {
    type: "problem" as const,
    docs: { description: "Disallow clocks, random numbers and timers in orchestrators" },
    messages: { differs: "{{name}} differs when an orchestrator is replayed. Use {{instead}}." },
    schema: [],
  },
  create(context: Context) {
    const check = (call: unknown) => {
      const node = call as Node;
      const name = nameOf(node.callee);
      const instead = advice.find(([pattern]) => pattern.test(name))?.[1];
      if (!instead || (name === "Date" && node.type === "NewExpression" && node.arguments?.length)) return;
      if (around(node).some(isOrchestrator)) context.report({ node: node as never, messageId: "differs", data: { name, instead } });
    };
    return { CallExpression: check, NewExpression: check };
  },
};

/** Returns the name of the error, if the node is a catch clause or the function of a `.catch`. */
function caughtBy(node: Node): string | undefined {
  if (node.type === "CatchClause") return node.param?.name ?? "";
  return node.params && nameOf(node.parent?.callee).endsWith(".catch") ? node.params[0]?.name ?? "" : undefined;
}

/** A run cannot tell a bug such as a RangeError from an exception that its code expects. After a step, the bug has had an effect. */
const checkedCatch = {
  meta: {
    type: "problem" as const,
    docs: { description: "Require a catch in an orchestrator to test its error before it runs a step" },
    messages: { unchecked: "This step also runs for a bug, such as a RangeError. Begin the catch with: if (!(error instanceof RepriseError)) throw error;" },
    schema: [],
  },
  create(context: Context) {
    const checked = new Set<Node>();
    const check = (node: Node, error: Node | undefined) => {
      const clause = error?.name && around(node).find((outer) => caughtBy(outer) === error.name);
      if (clause) checked.add(clause);
    };
    return {
      BinaryExpression(expression: unknown) {
        const node = expression as Node;
        if (node.operator === "instanceof" && nameOf(node.right) !== "Error") check(node, node.left);
      },
      CallExpression(call: unknown) {
        const node = call as Node;
        const name = nameOf(node.callee);
        const [first] = node.arguments ?? [];
        if (name === "isOutcomeUnknown") return check(node, first);
        const isStep = /^saga\.(call|start\w*|undo)$/.test(name) || (first?.name === "o" && !name.startsWith("console.")) ||
          /^[A-Z]\w*\.(call|start\w*|send|signal)$/.test(name);
        const outers = isStep ? around(node) : [];
        const clause = outers.find((outer) => caughtBy(outer) !== undefined);
        if (clause && !checked.has(clause) && around(clause).some(isOrchestrator)) context.report({ node: node as never, messageId: "unchecked", data: {} });
      },
    };
  },
};

export const plugin = { meta: { name: "@reprise-run/sdk" }, rules: { deterministic, "checked-catch": checkedCatch } };

/** Add this to the list in eslint.config.js. */
export const recommended = {
  name: "reprise/recommended",
  plugins: { reprise: plugin },
  rules: { "reprise/deterministic": "error" as const, "reprise/checked-catch": "error" as const },
};
