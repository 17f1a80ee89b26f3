package profiles

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"html"
	"io"
	"net/http"
	"os"
	"runtime"
	"runtime/pprof"
	"runtime/trace"
	"strconv"
	"strings"
	"time"

	"github.com/google/pprof/profile"

	"github.com/reprise-run/reprise/internal/chans"
)

// Path is where [Serve] belongs in a mux.
const Path = "/debug/pprof/"

const (
	textType   = "text/plain; charset=utf-8"
	binaryType = "application/octet-stream"
)

var (
	errParameter = errors.New("invalid parameter")
	errUnknown   = errors.New("there is no such profile")
)

// Serve answers a request for a path below [Path]. The paths and parameters are those of net/http/pprof.
func Serve(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("X-Content-Type-Options", "nosniff")
	err := serve(w, r)
	if err == nil {
		return
	}
	status := http.StatusInternalServerError
	switch {
	case errors.Is(err, errParameter):
		status = http.StatusBadRequest
	case errors.Is(err, errUnknown):
		status = http.StatusNotFound
	}
	w.Header().Set("X-Go-Pprof", "1") // the tool then shows the text
	http.Error(w, err.Error(), status)
}

func serve(w http.ResponseWriter, r *http.Request) error {
	switch name := strings.TrimPrefix(r.URL.Path, Path); name {
	case "":
		return index(w)
	case "cmdline":
		return send(w, textType, strings.Join(os.Args, "\x00"))
	case "symbol":
		return symbols(w, r)
	case "profile":
		return record(w, r, 30*time.Second, pprof.StartCPUProfile, pprof.StopCPUProfile)
	case "trace":
		return record(w, r, time.Second, trace.Start, trace.Stop)
	default:
		return named(w, r, name)
	}
}

func index(w http.ResponseWriter) error {
	var page strings.Builder
	page.WriteString("<!DOCTYPE html>\n<title>Profiles</title>\n<ul>\n")
	for _, p := range pprof.Profiles() {
		fmt.Fprintf(&page, "<li><a href=\"%[1]s?debug=1\">%[1]s</a> (%d)\n", html.EscapeString(p.Name()), p.Count())
	}
	for _, path := range []string{"goroutine?debug=2", "profile?seconds=30", "trace?seconds=1", "cmdline"} {
		fmt.Fprintf(&page, "<li><a href=\"%[1]s\">%[1]s</a>\n", path)
	}
	return send(w, "text/html; charset=utf-8", page.String()+"</ul>\n")
}

// maxSymbolBytes bounds the addresses in the body of a request.
const maxSymbolBytes = 4 << 20

// symbols names the functions at addresses, which are separated by "+".
func symbols(w http.ResponseWriter, r *http.Request) error {
	addresses := r.URL.RawQuery
	if r.Method == http.MethodPost {
		body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, maxSymbolBytes))
		if err != nil {
			return fmt.Errorf("%w: read the addresses: %w", errParameter, err)
		}
		addresses = string(body)
	}
	var names strings.Builder
	names.WriteString("num_symbols: 1\n") // the tool only asks whether there are any
	for text := range strings.SplitSeq(addresses, "+") {
		if pc, err := strconv.ParseUint(text, 0, 64); err == nil {
			if f := runtime.FuncForPC(uintptr(pc)); f != nil {
				fmt.Fprintf(&names, "%#x %s\n", pc, f.Name())
			}
		}
	}
	return send(w, textType, names.String())
}

// record sends what the runtime writes between start and stop.
func record(w http.ResponseWriter, r *http.Request, usually time.Duration, start func(io.Writer) error, stop func()) error {
	d, err := seconds(w, r, usually)
	if err != nil {
		return err
	}
	w.Header().Set("Content-Type", binaryType)
	if err := start(w); err != nil {
		return fmt.Errorf("start recording: %w", err)
	}
	defer stop()
	chans.Sleep(r.Context(), d)
	return nil
}

// named sends a profile such as "heap": all of it, or what some seconds add to it.
func named(w http.ResponseWriter, r *http.Request, name string) error {
	p := pprof.Lookup(name)
	if p == nil {
		return errUnknown
	}
	d, err := seconds(w, r, 0)
	if err != nil {
		return err
	}
	debug := number(r, "debug")
	if name == "heap" && number(r, "gc") > 0 {
		runtime.GC()
	}
	w.Header().Set("Content-Type", binaryType)
	switch {
	case d > 0 && debug != 0:
		return fmt.Errorf("%w: seconds and debug do not go together", errParameter)
	case d > 0:
		return difference(r.Context(), w, p, d)
	case debug != 0:
		w.Header().Set("Content-Type", textType)
	}
	return p.WriteTo(w, debug)
}

// difference writes what changes in a profile within d.
func difference(ctx context.Context, w io.Writer, p *pprof.Profile, d time.Duration) error {
	before, err := snapshot(p)
	if err != nil {
		return err
	}
	chans.Sleep(ctx, d)
	after, err := snapshot(p)
	if err != nil {
		return err
	}
	before.Scale(-1)
	change, err := profile.Merge([]*profile.Profile{before, after})
	if err != nil {
		return fmt.Errorf("subtract profiles: %w", err)
	}
	change.TimeNanos, change.DurationNanos = after.TimeNanos, after.TimeNanos-before.TimeNanos
	return change.Write(w)
}

func snapshot(p *pprof.Profile) (*profile.Profile, error) {
	var b bytes.Buffer
	if err := p.WriteTo(&b, 0); err != nil {
		return nil, fmt.Errorf("read the profile: %w", err)
	}
	return profile.Parse(&b)
}

// seconds returns for how long a request wants to record, and gives the response that much more time.
func seconds(w http.ResponseWriter, r *http.Request, d time.Duration) (time.Duration, error) {
	if text := r.FormValue("seconds"); text != "" {
		var err error
		if d, err = time.ParseDuration(text + "s"); err != nil || d <= 0 {
			return 0, fmt.Errorf("%w: seconds is %q; want a number above 0", errParameter, text)
		}
	}
	if s, ok := r.Context().Value(http.ServerContextKey).(*http.Server); ok && s.WriteTimeout > 0 {
		if err := http.NewResponseController(w).SetWriteDeadline(time.Now().Add(s.WriteTimeout + d)); !errors.Is(err, http.ErrNotSupported) {
			return d, err
		}
	}
	return d, nil
}

// number returns a parameter; 0 if it is no number.
func number(r *http.Request, name string) int {
	n, err := strconv.Atoi(r.FormValue(name))
	if err != nil {
		return 0
	}
	return n
}

func send(w http.ResponseWriter, contentType, body string) error {
	w.Header().Set("Content-Type", contentType)
	_, err := io.WriteString(w, body)
	return err
}
