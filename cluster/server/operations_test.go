//go:build long

package server

import (
	"context"
	"strings"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
)

// withHandlers is a backend that has only operations.
type withHandlers struct {
	*fake
	handlers api.Handlers
}

func (b withHandlers) Operations() api.Handlers { return b.handlers }

func TestOperationGetsItsCall(t *testing.T) {
	h := api.Handlers{}
	api.Bind(h, api.ChangeLimiter, func(_ context.Context, c api.Call, change history.LimiterChange) (history.LimiterState, error) {
		if c.Identity.ID == "" {
			t.Error("a change has no identity")
		}
		return history.LimiterState{Name: string(c.Hub) + "/" + change.Limiter}, nil
	})
	_, conn := dial(t, withHandlers{&fake{}, h})
	ctx := metadata.AppendToOutgoingContext(t.Context(), "taskhub", "shop")
	for _, c := range []struct {
		method, request string
		code            codes.Code
		text            string
	}{
		{api.ChangeLimiter.GRPCMethod(), `{"limiter":"mail"}`, codes.OK, `"name":"shop/mail"`},
		{api.ChangeLimiter.GRPCMethod(), `{"limiter":"mail","hodl":true}`, codes.InvalidArgument, `unknown field "hodl"`},
		{"/reprise.v1.LimiterService/ChangeLimiter", ``, codes.Unimplemented, "rebuild it"},
		{"/reprise.v1.Operations/OfTheNextRelease", ``, codes.Unimplemented, "unknown method"},
	} {
		var answer wrapperspb.BytesValue
		err := conn.Invoke(ctx, c.method, wrapperspb.Bytes([]byte(c.request)), &answer)
		if status.Code(err) != c.code || !strings.Contains(string(answer.Value)+status.Convert(err).Message(), c.text) {
			t.Errorf("%s %s: %s, %v; want %v with %q", c.method, c.request, answer.Value, err, c.code, c.text)
		}
	}
}
