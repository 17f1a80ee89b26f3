//go:build long

package embedded_test

import (
	"net/http"
	"testing"

	"github.com/reprise-run/reprise/cluster/httpapi"
)

// A service that gives the routes a whole prefix has not chosen to let its callers manage the cluster.
func TestRoutesInOwnServerHaveNoOperations(t *testing.T) {
	node := startWith(t, greeter())
	status := func(h http.Handler, path string) int {
		return visit(http.StripPrefix("/workflows", h), "POST", "/workflows"+path, "", func(r *http.Request) {
			r.Host, r.RemoteAddr = "127.0.0.1", "127.0.0.1:1"
		}).Code
	}
	const operation, route = httpapi.OperationsPath + "/ListTaskHubs", httpapi.Path + "/orchestrators/greet"
	got := [...]int{status(node.HTTPAPI(), route), status(node.HTTPAPI(), operation), status(node.HTTPOperations(), operation)}
	if want := [...]int{http.StatusAccepted, http.StatusNotFound, http.StatusOK}; got != want {
		t.Errorf("got the statuses %v, want %v", got, want)
	}
}
