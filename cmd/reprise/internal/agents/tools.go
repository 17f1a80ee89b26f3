package agents

import (
	"context"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/client"
)

// tool is an operation that agents get.
type tool struct {
	*api.Operation
	// guide follows the summary of the row. It says when to use the tool, and how to read its answer.
	guide string
	// withheld are fields of the request that could do more than the row's effect says.
	withheld []string
	do       func(ctx context.Context, c *client.Client, request any) (answer any, err error)
}

func toolFor[Request, Answer any](op api.Op[Request, Answer], guide string, withheld ...string) tool {
	return tool{op.Operation, guide, withheld, func(ctx context.Context, c *client.Client, request any) (any, error) {
		return client.Do(ctx, c, op, request.(Request))
	}}
}

// tools are few on purpose: each one costs the agent context, and makes its choice harder.
var tools = []tool{
	toolFor(api.GetOverview, `Begin here if you have no instance ID. Each group has an example: pass that to why.`),
	toolFor(api.ListInstances, `For example, {"filter": {"status": ["Failed"], "name": "order"}, "limit": 20}. `+
		`If the answer has a cursor, pass it with the same filter to get more.`),
	toolFor(api.GetInstance, `Call it after a change to see the effect. A running orchestration may need a moment to go on.`),
	toolFor(api.Why, `It follows sub-orchestrations, entities and locks to the root cause, which is the last link of "chain". `+
		`For a run that has failed, "plan" says what a rewind would do. The commands in "advice" are for people; `+
		`retry is the tool retry_activity, and raise is raise_event.`),
	toolFor(api.GetHistoryLines, `Use it to see what the code has done so far. {"from": -1, "limit": 20} gives the end, `+
		`and {"failures": true} only the errors.`),
	toolFor(api.ListFailedItems, `Use it if why says that items of a batch have failed. {"limit": 20} is often enough to see the causes.`),
	toolFor(api.ListWorkers, `Use it if a run waits for code or for a worker: it shows which names and releases each one has.`),
	toolFor(api.PreviewChange, `It is a dry run, and changes nothing. Call it before a change other than a retry, and tell the user the consequences. `+
		`The action is rewind, resume, cancel, raise, terminate or purge, among others. `+
		`If "refusal" is set, the action would be refused or have no effect.`),

	toolFor(api.RetryActivity, `Use it when the cause of an activity's failures is gone, and the activity waits for its next attempt. `+
		`taskId is the "task" of the cause that why shows.`),
	toolFor(api.Rewind, `It goes back to the failure, and completed steps keep their results. For a wrong result, guard.from names the step that runs again, in a run of any status. Repair the cause first, and read the plan from preview_change. `+
		`A refusal means that a step may act twice, such as a payment: set "undone" or "guard" only if the user has decided so.`),
	toolFor(api.RetryBatch, `Repair the cause first. Then ask why, until the batch has ended.`, "undone"),
	toolFor(api.Resume, `A person has suspended it, so read the reason in its status first.`),
	toolFor(api.RaiseEvent, `Use the name for which why says that it waits. The code acts on the event, for example on an approval, `+
		`so send only what the user has asked for. This tool starts no run.`, "start"), // a start may replace a run
	toolFor(api.Cancel, `Its sagas undo their steps.`),

	toolFor(api.Terminate, `Nothing is undone or cleaned up, so prefer cancel. Ask the user first.`),
	toolFor(api.Purge, `Its history is gone for good, and it cannot be rewound. Ask the user first.`),
}
