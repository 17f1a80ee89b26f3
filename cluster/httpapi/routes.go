package httpapi

import (
	"context"
	"net/url"
	"strings"

	"github.com/reprise-run/reprise/cluster/access"
)

// route is an operation of the API.
type route struct {
	method  string
	pattern string // below the base path
	needs   access.Need
	serve   func(*Handler, context.Context, *call) (answer, error)
}

// What routes need. It is the same as for the gRPC calls.
var (
	public   = access.Need{Where: access.Public}
	reader   = access.Need{Role: access.Read}
	worker   = access.Need{Role: access.Work, Follows: true}
	operator = access.Need{Role: access.Operate}
	admin    = access.Need{Role: access.Administer}
)

var routes = []route{
	{"GET", "/openapi.json", public, (*Handler).describe},

	{"POST", "/orchestrators/{functionName}", operator, (*Handler).start},
	{"POST", "/orchestrators/{functionName}/{instanceId}", operator, (*Handler).start},
	{"POST", "/orchestrators/{functionName}/{instanceId}/raiseEvent/{eventName}", operator, (*Handler).startAndRaise},
	{"POST", startOnce, operator, (*Handler).start},
	{"POST", startOnce + "/raiseEvent/{eventName}", operator, (*Handler).startAndRaise},

	{"GET", "/search", reader, (*Handler).search},
	{"GET", "/instances", reader, (*Handler).listInstances},
	{"DELETE", "/instances", admin, (*Handler).purgeMatching},
	{"GET", "/instances/{instanceId}", reader, (*Handler).status},
	{"DELETE", "/instances/{instanceId}", admin, (*Handler).purge},
	{"GET", "/instances/{instanceId}/streams", reader, (*Handler).listStreams},
	{"GET", "/instances/{instanceId}/streams/{streamName}", reader, (*Handler).readStream},
	{"POST", "/instances/{instanceId}/raiseEvent/{eventName}", operator, (*Handler).raise},
	{"POST", "/instances/{instanceId}/terminate", operator, (*Handler).terminate},
	{"POST", "/instances/{instanceId}/suspend", operator, (*Handler).suspend},
	{"POST", "/instances/{instanceId}/resume", operator, (*Handler).resume},
	{"POST", "/instances/{instanceId}/rewind", operator, (*Handler).rewind},
	{"GET", "/instances/{instanceId}/rewind", reader, (*Handler).previewRewind},
	{"POST", "/instances/{instanceId}/restart", operator, (*Handler).restart},

	{"POST", "/activities/heartbeat", worker, (*Handler).heartbeat},
	{"POST", "/activities/streams", worker, (*Handler).writeStream},

	{"GET", "/entities", reader, (*Handler).listEntities},
	{"GET", "/entities/{entityName}", reader, (*Handler).listEntities},
	{"GET", "/entities/{entityName}/{entityKey}", reader, (*Handler).entity},
	{"POST", "/entities/{entityName}/{entityKey}", operator, (*Handler).signal},
	{"DELETE", "/entities/{entityName}/{entityKey}", operator, (*Handler).deleteEntity},

	{"GET", "/unhandled", reader, (*Handler).listUnhandled},
	{"DELETE", "/unhandled", operator, (*Handler).dismissUnhandled},

	{"POST", "/releases/{release}/withdrawal", operator, (*Handler).withdraw},
	{"DELETE", "/releases/{release}/withdrawal", operator, (*Handler).withdraw},
	{"POST", "/releases/{release}/move", operator, (*Handler).moveRuns},
}

// belowBase returns what follows the base path in a path.
func belowBase(path string) (rest string, ok bool) {
	for _, base := range []string{Path, PathV1} {
		if len(path) >= len(base) && strings.EqualFold((path + "/")[:len(base)+1], base+"/") {
			return path[len(base):], true
		}
	}
	return "", false
}

// findRoute returns the route for an escaped path below the base path, and the values of its variables.
func findRoute(method, path string) (route, map[string]string, error) {
	segments := strings.Split(strings.TrimSuffix(path, "/"), "/")
	for _, r := range routes {
		if values, ok := r.match(method, segments); ok {
			return r, values, nil
		}
	}
	return route{}, nil, errNoRoute
}

func (r route) match(method string, segments []string) (map[string]string, bool) {
	if method != r.method || len(segments) != strings.Count(r.pattern, "/")+1 {
		return nil, false
	}
	values := map[string]string{}
	for i, want := range strings.Split(r.pattern, "/") {
		switch got, err := url.PathUnescape(segments[i]); {
		case err != nil:
			return nil, false
		case strings.HasPrefix(want, "{") && got != "":
			values[strings.Trim(want, "{}")] = got
		case !strings.EqualFold(want, got):
			return nil, false
		}
	}
	return values, true
}
