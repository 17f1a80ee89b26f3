package client

import (
	"context"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/why"
)

// Why says why an orchestration or an entity does not move, and what to do about it. It follows the cause
// across sub-orchestrations, entities and locks. Any node can answer, also if the partition of the instance
// has no leader. The error is [ErrNotFound] if there is no such orchestration.
//
// If an instance waits for several things, the answer follows the first in this order: a parked child, a failing
// step, other steps, an event, a timer. For a deadlock, it names the instances that you can cancel. It reports no
// deadlock while one of them has other work, because the cluster does not know which work the code awaits.
//
// An answer reads at most 200 instances, and follows the 20 oldest steps of each kind. For a larger fan-out, use
// "reprise count --parent ID --by cause". The time since which an instance waits is exact for activities, queues
// and suspensions. Otherwise it is the time of the instance's last turn, so the wait may have begun earlier.
//
// For an orchestration that has failed, the answer has the plan of its rewind. It checks whether the first five
// children that would be rewound would fail again. If the plans take more than four seconds to read, it says so,
// and advises a dry run instead.
func (c *Client) Why(ctx context.Context, id history.InstanceID) (why.Answer, error) {
	answer, err := Do(ctx, c, api.Why, api.AnyInstance{ID: id})
	c.openAnswer(ctx, id, &answer)
	return answer, err
}
