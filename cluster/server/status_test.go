package server

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"regexp"
	"slices"
	"strconv"
	"testing"

	"google.golang.org/grpc/codes"

	"github.com/reprise-run/reprise/api"
)

func TestManualListsTheCodes(t *testing.T) {
	page, err := os.ReadFile("../../docs/reference/error-codes.md")
	if err != nil {
		t.Fatal(err)
	}
	rows := regexp.MustCompile("(?m)^\\| `([a-z-]+)` \\|[^|]+\\| `([A-Z_]+)` \\| (.*) \\|$").FindAllStringSubmatch(string(page), -1)
	var listed []api.Code
	for _, row := range rows {
		code := api.Code(row[1])
		listed = append(listed, code)
		var got codes.Code
		if err := got.UnmarshalJSON([]byte(strconv.Quote(row[2]))); err != nil || got != codes.Code(code.GRPCCode()) {
			t.Errorf("%s has the status %v, not %s", code, codes.Code(code.GRPCCode()), row[2])
		}
		retry, done := "no", "maybe"
		if code.Transient() {
			retry = "soon"
		} else if code.Retryable() {
			retry = "later"
		}
		if code.NothingDone() {
			done = "no"
		}
		if want := fmt.Sprintf("%d | %s | %s", code.HTTPStatus(), retry, done); row[3] != want {
			t.Errorf("the row of %s ends with %q, want %q", code, row[3], want)
		}
	}
	if want := slices.Sorted(slices.Values(api.Codes())); !slices.Equal(listed, want) {
		t.Errorf("the manual lists\n%v\nwant\n%v", listed, want)
	}
}

func TestAuditResultsAreCodes(t *testing.T) {
	for _, err := range []error{api.ErrFull, context.Canceled, context.DeadlineExceeded, errors.New("surprise")} {
		if got := resultOf(toStatus(t.Context(), slog.New(slog.DiscardHandler), "m", err)); got != string(api.CodeOf(err)) {
			t.Errorf("%v: got %q, want %q", err, got, api.CodeOf(err))
		}
	}
}
