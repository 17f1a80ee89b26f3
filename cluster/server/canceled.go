package server

import (
	"context"
	"regexp"
	"slices"
	"strings"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/history"
)

// Microsoft's SDK for Python, and that for JavaScript up to release 0.4.0, throw when they read the status Canceled. In
// the Durable Task protocol, they see Terminated instead, and mean both by that. A caller that shows that it knows the
// status, by its release or by its request, gets the truth.

const wireCanceled = durabletask.OrchestrationStatus(history.Canceled)

// The SDK for JavaScript states its release only through its package for Azure, in the header x-user-agent.
var (
	javaScriptRelease    = regexp.MustCompile(`\bdurabletask-js/(\d+\.\d+\.\d+)`)
	releaseLacksCanceled = regexp.MustCompile(`^0\.([0-3]\.\d+|4\.0)$`)
)

func isPython(ctx context.Context) bool {
	return strings.Contains(first(ctx, "user-agent"), "grpc-python")
}

// lacksCanceled reports whether the SDK of the caller may lack the status. named are the statuses in its request.
func lacksCanceled(ctx context.Context, named []durabletask.OrchestrationStatus) bool {
	if slices.Contains(named, wireCanceled) {
		return false
	}
	agent := first(ctx, "user-agent")
	if release := javaScriptRelease.FindStringSubmatch(first(ctx, "x-user-agent") + " " + agent); release != nil {
		return releaseLacksCanceled.MatchString(release[1])
	}
	return isPython(ctx) || strings.Contains(agent, "grpc-node-js")
}

// showStatus changes a status to one that the caller knows.
func showStatus(ctx context.Context, s *durabletask.OrchestrationStatus, named ...durabletask.OrchestrationStatus) {
	if *s == wireCanceled && lacksCanceled(ctx, named) {
		*s = durabletask.OrchestrationStatus(history.Terminated)
	}
}

// statusesOf returns what a filter of the Durable Task protocol asks for.
func statusesOf(ctx context.Context, named []durabletask.OrchestrationStatus) (all []history.Status) {
	for _, s := range named {
		all = append(all, history.Status(s))
	}
	if slices.Contains(all, history.Terminated) && lacksCanceled(ctx, named) {
		all = append(all, history.Canceled)
	}
	return all
}

// completeReuse adds what a policy means for canceled runs. JavaScript has got its reuse policies together with the
// status, so there a policy leaves it out only to protect such runs.
func completeReuse(ctx context.Context, policy api.ReusePolicy) {
	action, terminated := policy[history.Terminated]
	if _, canceled := policy[history.Canceled]; terminated && !canceled && isPython(ctx) {
		policy[history.Canceled] = action
	}
}
