//go:build long

package server

import (
	"reflect"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/api/durabletask"
)

// A client learns when it can try again.
func TestLimitedStart(t *testing.T) {
	limited := &api.LimitError{Limit: "5 starts a second", RetryAfter: 200 * time.Millisecond}
	c := hub(t, &fake{start: func(api.StartRequest) (api.StartAnswer, error) { return api.StartAnswer{}, limited }})
	var trailer metadata.MD
	_, err := c.StartInstance(t.Context(), &durabletask.CreateInstanceRequest{InstanceId: "i", Name: "o"}, grpc.Trailer(&trailer))
	if status.Code(err) != codes.ResourceExhausted || !reflect.DeepEqual(trailer.Get("reprise-error"), []string{"limited"}) ||
		!reflect.DeepEqual(trailer.Get("reprise-retry-after"), []string{"200ms"}) {
		t.Errorf("%v with the trailer %v", err, trailer)
	}
}
