package client

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	healthgrpc "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"

	"github.com/reprise-run/reprise/api"
)

// WithGivenAddressesOnly keeps the client at the addresses that [Dial] gets, and makes a gRPC call for each
// request. So a proxy at these addresses sees all calls. By default, the client also calls the other nodes of
// the cluster directly, and small calls share a stream.
func WithGivenAddressesOnly() Option { return func(c *config) { c.givenOnly, c.unary = true, true } }

// cutTexts begin the errors that gRPC makes up when something on the way has ended a call. Their codes
// depend on the proxy, and are mostly those of a node that has failed.
var cutTexts = []string{
	"stream terminated by RST_STREAM",
	"server closed the stream without sending trailers",
	"unexpected EOF",
	"malformed header",
}

// errNoRoute says that a proxy does not know where to send a call. Its route may still be on its way.
var errNoRoute = fmt.Errorf("%w: a proxy has no route", ErrNotSupported)

// fromProxy returns what an error means that comes from a proxy, not from a node.
func fromProxy(s *status.Status) (answer, bool) {
	var code int
	if _, err := fmt.Sscanf(s.Message(), "unexpected HTTP status code received from server: %d", &code); err == nil {
		text := fmt.Sprintf("a proxy or web server answered with HTTP status %d (%s)", code, http.StatusText(code))
		switch code {
		case http.StatusRequestEntityTooLarge:
			return answerOf(api.CodeTooLarge, text, nil), true
		case http.StatusNotFound:
			return answer{err: &callError{text, errNoRoute}}, true
		case http.StatusUnauthorized:
			return answerOf(api.CodeUnauthenticated, text, nil), true
		case http.StatusForbidden:
			return answerOf(api.CodeDenied, text, nil), true
		}
		return answerOf(api.CodeUnavailable, text, nil), true
	}
	if s.Code() == codes.Unimplemented && s.Message() == "" { // a 404 in the form of gRPC; a node says what it lacks
		return answer{err: &callError{"a proxy answered that it has no route for the call", errNoRoute}}, true
	}
	cut := s.Code() == codes.Unknown && s.Message() == "" // the answer ended without a status
	for _, text := range cutTexts {
		cut = cut || strings.HasPrefix(s.Message(), text)
	}
	if !cut {
		return answer{}, false
	}
	return answerOf(api.CodeUnavailable, strings.TrimSuffix("the call was cut off on its way: "+s.Message(), ": "), nil), true
}

// checkHealth is an [attempt] that any node answers at once.
func checkHealth(ctx context.Context, conn *grpc.ClientConn, opts ...grpc.CallOption) error {
	_, err := healthgrpc.NewHealthClient(conn).Check(ctx, &healthgrpc.HealthCheckRequest{}, opts...)
	return err
}

// behindEnvironmentProxy reports whether gRPC reaches an address through the proxy of HTTPS_PROXY.
func behindEnvironmentProxy(address string) bool {
	proxy, err := http.ProxyFromEnvironment(&http.Request{URL: &url.URL{Scheme: "https", Host: address}})
	return proxy != nil || err != nil // the connection reports the error
}
