package httpapi

import (
	"errors"
	"fmt"
	"math"
	"net/http"
	"strconv"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/internal/streamhttp"
	"github.com/reprise-run/reprise/internal/wiretext"
)

var (
	errNoRoute  = api.Errorf(api.CodeNoRoute, "no route has this method and path; %s/openapi.json lists them", Path)
	errStopping = api.Errorf(api.CodeStopping, "the node is stopping; try another one")
	errNoCode   = api.Errorf(api.CodeUnbound, "unknown orchestrator")
)

func invalid(format string, args ...any) error {
	return fmt.Errorf("%w: %s", api.ErrInvalid, fmt.Sprintf(format, args...))
}

// problemOf returns the status and the body for an error.
func problemOf(e *api.Error) streamhttp.Problem {
	p := streamhttp.NewProblem(e.Code.HTTPStatus(), e.Code, wiretext.Brief(e.Message))
	if _, ok := errors.AsType[badRequest](e); ok {
		p.Status = http.StatusBadRequest
	}
	return p
}

// badRequest marks an error for which a route of Durable Functions has the status 400, whatever its code is.
type badRequest struct{ error }

func (e badRequest) Unwrap() error { return e.error }

// failure returns the answer for an error.
func failure(err error) answer {
	e := api.ErrorOf(err)
	p := problemOf(e)
	a := answer{status: p.Status, reason: p.Reason, body: p}
	switch {
	case p.Status == http.StatusUnauthorized:
		a.headers = map[string]string{"WWW-Authenticate": "Bearer"}
	case p.Passes():
		a.headers = map[string]string{"Retry-After": strconv.Itoa(max(1, int(math.Ceil(e.RetryAfter.Seconds()))))}
	}
	return a
}
