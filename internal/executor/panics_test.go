package executor

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/engine"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/envelope"
)

// TestPanicsAreLogged: the log has the stack of a panic but not its value, once for each place.
func TestPanicsAreLogged(t *testing.T) {
	var log bytes.Buffer
	a := activities()
	a.panics.log = slog.New(slog.NewTextHandler(&log, nil))
	for _, name := range []string{"panic", "fail", "panic", "shout"} {
		a.Run(t.Context(), task(name), unheard)
	}
	lines := strings.Split(strings.TrimSpace(log.String()), "\n")
	if len(lines) != 2 || strings.Contains(lines[0], "boom") || !strings.Contains(lines[0], "activities_test.go:") || !strings.Contains(lines[1], "activity=shout") || len(lines[1]) > 3*loggedStackBytes {
		t.Errorf("logged %.2000s", log.String())
	}
}

func TestEncryptedPanicsAreLoggedForEachLine(t *testing.T) {
	var log bytes.Buffer
	keys, err := envelope.Parse("encrypt " + envelope.NewKey())
	if err != nil {
		t.Fatal(err)
	}
	codec := &envelope.Codec{Keys: keys, Plain: reprise.JSON}
	e := NewOrchestrators(reprise.NewRegistry(reprise.WithCodec(codec)), Options{Logger: slog.New(slog.NewTextHandler(&log, nil))})
	defer e.Close(t.Context())
	for _, site := range []string{"pay.go:1", "pay.go:2", "pay.go:1"} {
		p := &engine.ParkedPanic{Failure: envelope.SealFailure(codec, &history.Failure{Message: "boom", Stack: "pay"}), Site: site}
		if err := e.reportPanic(&contract.EpisodeRequest{Name: "pay"}, p); err == nil {
			t.Error("the leader gets no error")
		}
	}
	if got := log.String(); strings.Count(got, "at=pay.go:1") != 1 || strings.Count(got, "at=pay.go:2 stack=pay") != 1 || strings.Contains(got, "boom") {
		t.Errorf("logged %s", got)
	}
}
