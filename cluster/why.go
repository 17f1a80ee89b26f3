package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/reprise-run/reprise/cluster/internal/route"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/executor"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/internal/reason"
	"github.com/reprise-run/reprise/partition/leader"
	"github.com/reprise-run/reprise/why"
)

// failoverPatience is how long [Node.Why] and previews wait for a leader. It is longer than a failover.
const failoverPatience = 4 * time.Second

// Why says why an orchestration or an entity does not move. A partition without a leader is an answer, not
// an error. Errors: [leader.ErrNotFound], and [ErrUnavailable] while this node belongs to no cluster.
func (n *Node) Why(ctx context.Context, ref leader.InstanceRef) (why.Answer, error) {
	return why.Explain(ref.Hub, ref.ID, func(id history.InstanceID) (why.Facts, error) {
		facts, err := n.facts(ctx, leader.InstanceRef{Hub: ref.Hub, ID: id})
		if errors.Is(err, leader.ErrNotFound) && id != ref.ID {
			return why.Facts{Missing: true}, nil
		}
		facts.Causes = n.withCuts(ref.Hub, id, facts.Causes)
		facts.CodecWait = func(c history.Cause, w *history.Worker) string {
			return n.codecWait(ctx, leader.InstanceRef{Hub: ref.Hub, ID: id}, c, w)
		}
		facts.ToCheckBelow = func() []history.InstanceID {
			return n.trees.ToCheckBelow(ctx, leader.InstanceRef{Hub: ref.Hub, ID: id})
		}
		facts.Preview = n.rewindPreviews(ctx, ref.Hub)
		facts.WorkerOf = func(c history.Cause) *history.Worker {
			return n.workerOf(ctx, leader.InstanceRef{Hub: ref.Hub, ID: id}, c)
		}
		facts.Meant = func(c history.Cause) string {
			return n.meant(history.WorkOf(ref.Hub, c.Name, c.Version), c, nameHints{})
		}
		return facts, err
	})
}

// rewindPreviews implements [why.Facts].Preview. All calls share one time limit.
func (n *Node) rewindPreviews(ctx context.Context, hub history.TaskHub) func(history.InstanceID, history.Change) (history.Preview, error) {
	deadline := sync.OnceValue(func() time.Time { return time.Now().Add(failoverPatience) })
	return func(id history.InstanceID, c history.Change) (history.Preview, error) {
		ctx, cancel := context.WithDeadline(ctx, deadline())
		defer cancel()
		p, err := n.Preview(ctx, leader.InstanceRef{Hub: hub, ID: id}, c)
		if errors.Is(err, leader.ErrNotFound) {
			return history.Preview{Refusal: err.Error()}, nil
		}
		return p, err
	}
}

// facts asks the leader of an instance.
func (n *Node) facts(ctx context.Context, ref leader.InstanceRef) (why.Facts, error) {
	read := n.orchestrationFacts
	if ref.ID.IsEntity() {
		read = n.entityFacts
	}
	limited, cancel := context.WithTimeout(ctx, failoverPatience)
	defer cancel()
	facts, err := read(limited, ref)
	unanswered := errors.Is(err, ErrNoLeader) || errors.Is(err, context.DeadlineExceeded)
	if p, known := n.router.PartitionOf(ref); unanswered && known && ctx.Err() == nil {
		return why.Facts{Causes: []history.Cause{n.leaderless(p)}}, nil
	}
	return facts, err
}

func (n *Node) orchestrationFacts(ctx context.Context, ref leader.InstanceRef) (why.Facts, error) {
	in, err := n.Status(ctx, leader.StatusRequest{Instance: ref})
	if err != nil {
		return why.Facts{}, err
	}
	in.Causes = slices.DeleteFunc(in.Causes, func(c history.Cause) bool { return isIdleTimer(c, in) })
	if !slices.ContainsFunc(in.Causes, func(c history.Cause) bool { return c.More == 0 }) && !in.Status.Ended() {
		in.Causes = []history.Cause{{Kind: history.WaitsForCancel, Since: in.Updated, Until: in.Deadline}}
	}
	in.Causes = n.causesWithDrains(history.WorkOf(ref.Hub, in.Name, in.Version), in.Causes)
	n.addQueuePositions(ctx, ref, in.Causes)
	return why.Facts{
		Name: in.Name, Status: in.Status, Failure: in.Failure, Causes: in.Causes, Untaken: in.Untaken, ToCheck: in.ToCheck, Sections: in.Sections, OnWorker: in.OnWorker, Quiet: in.Quiet, Workers: in.Workers,
		Canary: n.layouts.Hub(ref.Hub).Canary, GoWorkers: n.goWorkersOf(history.WorkOf(ref.Hub, in.Name, in.Version)),
		Canceling: !in.CancelRequested.IsZero(), Deadline: in.Deadline, Release: in.Release, OtherReleases: in.OtherReleases, KeptForCheck: in.KeptForCheck,
		Earlier: in.Earlier, HasDroppedEvents: in.HasDroppedEvents,
	}, nil
}

// isIdleTimer reports whether a cause is a timer that lets no code go on. One at the last time, as that of
// WaitUntilCanceled, is never due, and that of the deadline cancels.
func isIdleTimer(c history.Cause, in leader.Instance) bool {
	return c.Kind == history.WaitsForTimer && (c.Until.Equal(history.LastTime) || c.Until.Equal(in.Deadline))
}

func (n *Node) entityFacts(ctx context.Context, ref leader.InstanceRef) (why.Facts, error) {
	e, err := route.Entity.Invoke(ctx, n.router, leader.EntityStatusRequest{Entity: ref})
	if err != nil {
		return why.Facts{}, err
	}
	causes, workers := n.entityWithWorkers(ref, e.Causes)
	name, _ := ref.ID.Entity()
	causes = n.causesWithDrains(history.Work{Hub: ref.Hub, Kind: history.EntityWork, Name: name}, causes)
	if e.LockedBy != "" {
		causes = append(causes, history.Cause{Kind: history.WaitsForUnlock, Target: string(e.LockedBy), Task: &e.Section})
	}
	if e.Backlog > 0 {
		causes = append(causes, history.Cause{Kind: history.WaitsForTurn, Reason: fmt.Sprintf("a backlog of %d", e.Backlog)})
	}
	node, until := n.directory.HeldBeyondNode(ref.Hub, ref.ID)
	return why.Facts{Causes: causes, Workers: workers, LostNode: node, HeldUntil: until}, nil
}

// leaderless is the cause of all instances in a partition whose leader does not answer.
func (n *Node) leaderless(partition uint32) history.Cause {
	p, _ := n.layouts.Current().Group(partition)
	var nodes []string
	for _, name := range p.Replicas {
		state := " is up"
		if n.members.Gone(name) {
			state = " is down"
		}
		nodes = append(nodes, string(name)+state)
	}
	reason := fmt.Sprintf("as node %s sees it, %s", n.self, strings.Join(nodes, ", "))
	return history.Cause{Kind: history.WaitsForLeader, Target: fmt.Sprint(partition), Reason: reason}
}

const methodCodecWait = peer.Method(executor.MethodCodecWait)

// Bounds of the answer to [executor.MethodCodecWait].
const (
	codecWaitPatience = time.Second
	maxCodecWaitBytes = 2 << 10
)

// codecWait asks the node or the worker of a running attempt; see [why.Facts]. An error means that it is not known.
func (n *Node) codecWait(ctx context.Context, ref leader.InstanceRef, c history.Cause, w *history.Worker) string {
	ctx, cancel := context.WithTimeout(ctx, codecWaitPatience)
	defer cancel()
	key := []byte(executor.CodecWaitKey(ref.Hub, ref.ID, *c.Task))
	var reason []byte
	switch {
	case c.OnWorker:
	case w != nil:
		reason, _ = n.gateway.Call(ctx, w, executor.MethodCodecWait, key)
	case c.Node == string(n.self):
		reason, _ = n.handleCodecWait(ctx, n.self, key)
	case c.Node != "":
		reason, _ = n.rpc.Call(ctx, peer.NodeID(c.Node), methodCodecWait, key)
	}
	return strings.ToValidUTF8(history.Shorten(string(reason), maxCodecWaitBytes), "?")
}

func (n *Node) handleCodecWait(ctx context.Context, _ peer.NodeID, key []byte) ([]byte, error) {
	return n.code.activities.CodecWait(ctx, key)
}

// withReasons applies [Node.withReason] to a status.
func (n *Node) withReasons(work history.Work, in leader.Instance, hints nameHints) leader.Instance {
	in.Causes, in.Waiting = slices.Clone(in.Causes), slices.Clone(in.Waiting)
	for i, c := range in.Causes {
		if in.Causes[i] = n.withReason(work, c, hints); c.Kind == history.WaitsForCode && c.State == history.CodeUnbound {
			in.Parked = in.Causes[i].Reason
		} else if c.State == history.ActivityUnbound {
			if line := slices.Index(in.Waiting, c.String()); line >= 0 {
				in.Waiting[line] = in.Causes[i].String()
			}
		}
	}
	return in
}

// withReason gives a cause of an instance its code, and the sentence for people in the place of the stored text.
func (n *Node) withReason(work history.Work, c history.Cause, hints nameHints) history.Cause {
	c = c.WithCode()
	r := reasonOf(c)
	switch {
	case awaitsWorkers(work, c) && n.directory.AllSilent(work):
		before := ""
		if c.Kind == history.WaitsForTurn && c.Reason != "" {
			before = c.Reason + "; "
		}
		setReason(&c, before, reason.WorkersSilent)
		return c
	case (r.Code == reason.UnknownName || r.Code == reason.NoWorker) && c.OnWorker && n.directory.WantedBySDK(work):
		setReason(&c, "", reason.WorkerCame)
		return c
	case n.awaitsNewToken(work, c):
		if r.Code != reason.ActivityUnbound {
			setReason(&c, "", reason.WorkersBusy)
		}
		c.Reason = "the tokens of its workers have expired; they connect again when they have finished their running work"
		return c
	case r.Code == reason.UnknownName:
		if c.Subject, r.Subject = work.Name, fmt.Sprintf("%q", work.Name); work.Version != "" {
			r.Subject += fmt.Sprintf(" in version %q", work.Version)
		}
	}
	c.Reason = r.Sentence(c.Reason) + reason.Offer(n.meant(work, c, hints))
	return c
}

// awaitsWorkers reports whether a cause would pass by itself if the connected workers of other SDKs answered.
func awaitsWorkers(work history.Work, c history.Cause) bool {
	switch reason.Code(c.Code) {
	case reason.WorkersFull, reason.WorkersBusy, reason.WorkerBusy, reason.UnknownName, reason.NoWorker:
		return c.OnWorker
	}
	return c.OnWorker && c.Kind == history.WaitsForTurn && !c.Began.IsZero() && work.Kind != history.EntityWork // operations may be long
}

// nameHints keeps the results of [Node.meant] during one answer, because a list may have one name in all its rows.
type nameHints map[history.Work]string

// meant returns a known name that is similar to the unknown one for which a cause waits, or "". work is that of its
// instance, or has the name of its group.
func (n *Node) meant(work history.Work, c history.Cause, hints nameHints) string {
	switch reason.Code(c.Code) {
	case reason.UnknownName:
	case reason.ActivityUnbound:
		work = history.Work{Hub: work.Hub, Kind: history.ActivityWork, Name: cmp.Or(c.Target, work.Name)}
	default:
		return ""
	}
	name, done := hints[work]
	if !done && (work.Kind != history.ActivityWork || !n.directory.Wants(work)) { // filters ignore case
		name = reason.Meant(work.Name, slices.Concat(n.goNames.Known(work.Kind), n.goIndex.NamesOf(work.Hub, work.Kind), n.directory.NamesInFilters(work)))
		hints[work] = name
	}
	return name
}

func reasonOf(c history.Cause) reason.Reason {
	c = c.WithCode()
	return reason.Code(c.Code).With(c.Subject)
}

// setReason replaces the reason of a cause. Its sentence follows the text before.
func setReason(c *history.Cause, before string, code reason.Code, subject ...string) {
	c.Code, c.Subject, c.NeedsPerson = string(code), strings.Join(subject, ", "), code.NeedsPerson()
	c.Reason = before + code.Text(subject...)
}
