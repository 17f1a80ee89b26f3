package httpapi

import (
	"context"
	"net/url"
	"strings"

	"github.com/reprise-run/reprise/api"
)

// route is an operation of the API.
type route struct {
	method  string
	pattern string // below the base path
	needs   api.Need
	serve   func(*Handler, context.Context, *call) (answer, error)
}

var routes = []route{
	{"GET", "/openapi.json", api.Everybody, (*Handler).describe},

	{"POST", "/orchestrators/{functionName}", api.Operator, (*Handler).start},
	{"POST", "/orchestrators/{functionName}/{instanceId}", api.Operator, (*Handler).start},
	{"POST", "/orchestrators/{functionName}/{instanceId}/raiseEvent/{eventName}", api.Operator, (*Handler).startAndRaise},
	{"POST", startOnce, api.Operator, (*Handler).start},
	{"POST", startOnce + "/raiseEvent/{eventName}", api.Operator, (*Handler).startAndRaise},

	{"GET", "/search", api.Reader, (*Handler).search},
	{"GET", "/instances", api.Reader, (*Handler).listInstances},
	{"DELETE", "/instances", api.Admin, (*Handler).purgeMatching},
	{"GET", "/instances/{instanceId}", api.Reader, (*Handler).status},
	{"DELETE", "/instances/{instanceId}", api.Admin, (*Handler).purge},
	{"GET", "/instances/{instanceId}/streams", api.Reader, (*Handler).listStreams},
	{"GET", "/instances/{instanceId}/streams/{streamName}", api.Reader, (*Handler).readStream},
	{"POST", "/instances/{instanceId}/raiseEvent/{eventName}", api.Operator, (*Handler).raise},
	{"POST", "/instances/{instanceId}/terminate", api.Operator, (*Handler).terminate},
	{"POST", "/instances/{instanceId}/suspend", api.Operator, (*Handler).suspend},
	{"POST", "/instances/{instanceId}/resume", api.Operator, (*Handler).resume},
	{"POST", "/instances/{instanceId}/rewind", api.Operator, (*Handler).rewind},
	{"GET", "/instances/{instanceId}/rewind", api.Reader, (*Handler).previewRewind},
	{"POST", "/instances/{instanceId}/restart", api.Operator, (*Handler).restart},

	{"POST", "/activities/heartbeat", api.Answerer, (*Handler).heartbeat},
	{"POST", "/activities/streams", api.Answerer, (*Handler).writeStream},

	{"GET", "/entities", api.Reader, (*Handler).listEntities},
	{"GET", "/entities/{entityName}", api.Reader, (*Handler).listEntities},
	{"GET", "/entities/{entityName}/{entityKey}", api.Reader, (*Handler).entity},
	{"POST", "/entities/{entityName}/{entityKey}", api.Operator, (*Handler).signal},
	{"DELETE", "/entities/{entityName}/{entityKey}", api.Operator, (*Handler).deleteEntity},

	{"GET", "/unhandled", api.Reader, (*Handler).listUnhandled},
	{"DELETE", "/unhandled", api.Operator, (*Handler).dismissUnhandled},

	{"POST", "/releases/{release}/withdrawal", api.Operator, (*Handler).withdraw},
	{"DELETE", "/releases/{release}/withdrawal", api.Operator, (*Handler).withdraw},
	{"POST", "/releases/{release}/move", api.Operator, (*Handler).moveRuns},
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
