package durablehttp

import (
	"context"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/history"
)

// harmless are the headers that every redirect has, also to another host.
var harmless = map[string]bool{"Accept": true, "Accept-Encoding": true, "Accept-Language": true, "User-Agent": true}

// ofBody reports whether a header is about the body of a request.
func ofBody(name string) bool {
	return strings.HasPrefix(name, "Content-") || name == "Digest" || name == "Repr-Digest" || name == "Expect"
}

// ofOneRequest reports whether a header is part of what one request asks for: its body, conditions, range,
// idempotency key or method. Such a header goes wherever that request goes, and with no other request.
// A write without its If-Match could undo that of somebody else, and a poll with it would get 412.
func ofOneRequest(name string) bool {
	switch name {
	case "If", "Range", "Idempotency-Key", "X-Idempotency-Key", "X-Http-Method", "X-Http-Method-Override", "X-Method-Override":
		return true
	}
	return ofBody(name) || strings.HasPrefix(name, "If-") || strings.HasPrefix(name, "Repeatability-")
}

// ofDownload are the headers of a GET that also go to where a 303 points: the caller knows only the content there.
// None of them can make a GET fail with 412.
var ofDownload = map[string]bool{"Range": true, "If-Range": true, "If-None-Match": true, "If-Modified-Since": true}

// headerFor returns the headers of x that go with r, which is x or a redirect of it.
func (x exchange) headerFor(r *http.Request, sameOrigin bool) http.Header {
	seeOther := false
	for redirect := r.Response; redirect != nil; redirect = redirect.Request.Response {
		seeOther = seeOther || redirect.StatusCode == http.StatusSeeOther
	}
	h := http.Header{"User-Agent": {"reprise-durablehttp"}}
	for name, values := range x.Header {
		goes := sameOrigin || harmless[name]
		if ofOneRequest(name) {
			goes = r.Method == x.Method && (!seeOther || ofDownload[name]) && (r.Body != nil || !ofBody(name))
		}
		if goes {
			h[name] = slices.Clone(values)
		}
	}
	return h
}

// pollTag marks an activity whose input has headers of the first request that a poll must not send.
// The input cannot say that or leave them out: a rewind would send a recorded poll again if its input
// were different now. Neither a rewind nor a replay compares tags. The name is in histories.
const pollTag = "reprise.http.poll"

// pollTagger gives the polls of one call the [pollTag].
type pollTagger struct {
	hooked  bool // the orchestration shows it all decisions
	polling bool // the next decision is a poll
}

// start calls schedule, which schedules a poll and does not wait.
func (p *pollTagger) start(o *reprise.Orchestration, schedule func() reprise.Future[Response]) reprise.Future[Response] {
	if !p.hooked {
		p.hooked = true
		(&reprise.OrchestrationCall{Orchestration: o}).OnDecision(p.tag)
	}
	p.polling = true
	defer func() { p.polling = false }()
	return schedule()
}

func (p *pollTagger) tag(decision history.Body) {
	if task, ok := decision.(*history.TaskScheduled); ok && p.polling {
		tags := map[string]string{pollTag: "true"}
		maps.Copy(tags, task.Tags)
		task.Tags = tags
	}
}

// applyPollTag returns what the activity of ctx sends for its input.
func (x exchange) applyPollTag(ctx context.Context) exchange {
	if reprise.AttemptWithoutKey(ctx).Tags[pollTag] != "" {
		x.Header = maps.Clone(x.Header)
		maps.DeleteFunc(x.Header, func(name string, _ []string) bool { return ofOneRequest(name) })
	}
	return x
}
