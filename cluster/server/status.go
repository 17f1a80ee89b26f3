package server

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/internal/oidc"
	"github.com/reprise-run/reprise/internal/wiretext"
)

// statusOnly are the codes that the gRPC status tells alone, as it does if gRPC or a proxy ends a call. Any other
// code is a refusal, and is sent in the trailer reprise-error, because several have the same status.
var statusOnly = []api.Code{api.CodeCanceled, api.CodeTimeout, api.CodeInternal}

// trailerOf returns the trailer for an error. If the partition refused a request as too
// old, the trailer also has the time on the partition's clock, in nanoseconds since 1970.
// If this was the first attempt, the client may send the request again with that time. If a limit of
// the task hub or an overload refused it as a whole, the trailer says when to try again, such as "200ms".
func trailerOf(e *api.Error) metadata.MD {
	if slices.Contains(statusOnly, e.Code) {
		return nil
	}
	md := metadata.Pairs(api.ErrorKey, string(e.Code))
	if e.RetryAfter > 0 {
		md.Set(api.RetryAfterKey, e.RetryAfter.String())
	}
	if expired, ok := errors.AsType[*api.ExpiredError](e); ok {
		md.Set(api.PartitionTimeKey, strconv.FormatInt(expired.Clock.UnixNano(), 10))
	}
	if overload, ok := errors.AsType[*api.OverloadError](e); ok {
		md.Set(api.OverloadKey, strings.ToValidUTF8(overload.Reason, "?"))
	}
	return md
}

// toStatus returns the gRPC status for an error. An error without a code is logged and becomes INTERNAL.
func toStatus(ctx context.Context, log *slog.Logger, method string, err error) (trailer metadata.MD, _ error) {
	if _, ok := status.FromError(err); ok { // made by this package, or by gRPC
		return nil, err
	}
	if cause := context.Cause(ctx); cause != nil && errors.Is(err, context.Canceled) {
		err = cause // the server stops, or the caller has lost the right; otherwise it is the same
	}
	e := api.ErrorOf(err)
	text := wiretext.Brief(e.Message)
	if e.Code == api.CodeInternal {
		log.Error("request failed", "method", method, "error", text)
	}
	return trailerOf(e), status.Error(codes.Code(e.Code.GRPCCode()), text)
}

// resultOf returns the outcome of a call for the audit log: "ok", the code of its error, or
// without that the gRPC status.
func resultOf(trailer metadata.MD, err error) string {
	if err == nil {
		return "ok"
	}
	if code := trailer.Get(api.ErrorKey); len(code) > 0 {
		return code[0]
	}
	for _, code := range statusOnly {
		if status.Code(err) == codes.Code(code.GRPCCode()) {
			return string(code)
		}
	}
	return status.Code(err).String()
}

// askToWaitAgain returns the status for a call that has failed. If the token of its wait has expired, the .NET SDK gets
// the only code after which it calls again. Python and Java would report that code as the user's timeout.
func askToWaitAgain(ctx context.Context, method string, err error) error {
	if method == durabletask.TaskHubSidecarService_WaitForInstanceCompletion_FullMethodName && status.Code(err) == codes.PermissionDenied &&
		errors.Is(context.Cause(ctx), oidc.ErrExpired) && strings.Contains(first(ctx, "user-agent"), "grpc-dotnet") {
		return status.Error(codes.DeadlineExceeded, status.Convert(err).Message())
	}
	return err
}
