package nodes

import (
	"context"
	"io"
	"log/slog"
	"os"
	"regexp"
	"strconv"
	"strings"

	"google.golang.org/grpc/grpclog"
)

// logLibrariesTo gives a logger the lines that do not pass the node's own: those of the packages log and slog, which
// net/http and Pebble fall back to, and those of gRPC. It changes the whole process. Call it before gRPC is used.
func logLibrariesTo(log *slog.Logger) {
	slog.SetDefault(log)
	slog.SetLogLoggerLevel(slog.LevelError) // libraries use package log when something has gone wrong

	// The variables mean what they mean to gRPC's own logger. A writer also gets the more severe lines.
	info, warnings, errs := io.Discard, io.Discard, io.Discard
	switch strings.ToLower(os.Getenv("GRPC_GO_LOG_SEVERITY_LEVEL")) {
	case "", "error":
		errs = grpcLog{log}
	case "warning":
		warnings = grpcLog{log}
	case "info":
		info = grpcLog{log}
	}
	verbosity, _ := strconv.Atoi(os.Getenv("GRPC_GO_LOG_VERBOSITY_LEVEL")) // 0 if it is no number, as in gRPC
	grpclog.SetLoggerV2(grpclog.NewLoggerV2WithVerbosity(info, warnings, errs, verbosity))
}

// grpcLog turns each message of gRPC into a record.
type grpcLog struct{ log *slog.Logger }

// grpcPrefix matches the date, the time and the severity.
var grpcPrefix = regexp.MustCompile(`^\S+ \S+ ([A-Z]+): `)

func (g grpcLog) Write(line []byte) (int, error) {
	level, text := slog.LevelError, strings.TrimSpace(string(line))
	if prefix := grpcPrefix.FindStringSubmatch(text); prefix != nil {
		text = text[len(prefix[0]):]
		switch prefix[1] {
		case "INFO":
			level = slog.LevelInfo
		case "WARNING":
			level = slog.LevelWarn
		}
	}
	g.log.Log(context.Background(), level, "grpc: "+text)
	return len(line), nil
}
