package host

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"strings"
	"syscall"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/internal/layout"
)

// Config connects a host to its process. Only Stops may be nil.
type Config struct {
	In  io.Reader // what the guest writes
	Out io.Writer // what the guest reads
	Log *slog.Logger
	// Stops has the signals that begin a planned stop of the worker, if one runs.
	Stops <-chan os.Signal
	// Dial returns the client for the guest's settings. It is called at most once.
	Dial func(Settings) (*client.Client, error)
}

// Settings say how to reach the cluster. What is empty comes from the environment.
type Settings struct {
	Addresses      []string `json:"addresses"`
	TaskHub        string   `json:"taskHub"`
	Token          string   `json:"token"`
	TokenFile      string   `json:"tokenFile"`
	TLSCert        string   `json:"tlsCert"`
	TLSKey         string   `json:"tlsKey"`
	TLSCA          string   `json:"tlsCa"`
	PayloadKey     string   `json:"payloadKey"`
	PayloadKeyFile string   `json:"payloadKeyFile"`
	// Test asks for a node in memory instead.
	Test bool `json:"test"`
}

// Run serves a guest until it is gone, or until ctx is done. It returns an error if the guest has broken the protocol.
//
// The process must then exit. Run ends no work and closes no connection, because an orderly end would give the
// guest's open work a result. The cluster must see a lost worker.
func Run(ctx context.Context, cfg Config) error {
	g := newGuest(cfg.In, cfg.Out)
	ended := make(chan error, 1)
	go func() { ended <- greet(g, cfg) }()
	select {
	case <-ctx.Done():
	case err := <-ended:
		if !isGone(err) {
			return fmt.Errorf("talk to the program: %w", err)
		}
	}
	return nil
}

func isGone(err error) bool {
	return errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, io.ErrClosedPipe) ||
		errors.Is(err, syscall.EPIPE) || errors.Is(err, syscall.ECONNRESET)
}

// greet answers hello, and serves the guest. It returns the first error of a pipe.
func greet(g *guest, cfg Config) error {
	hello, err := readFrame(g.in)
	if err != nil {
		return err
	}
	if hello.Op != "hello" {
		return fmt.Errorf("its first frame is %q, and not hello", hello.Op)
	}
	settings, err := readSettings(hello)
	if err != nil {
		return refuse(g, err)
	}
	if settings.Test {
		return runTest(g, cfg.Log)
	}
	c, err := cfg.Dial(settings)
	if err != nil {
		return refuse(g, err)
	}
	s := newSession(g, &realCluster{c: c, log: cfg.Log}, c.Codec(), cfg.Log)
	g.send(frame{Op: "hello", Version: layout.Release})
	return s.run(cfg.Stops)
}

func readSettings(hello frame) (s Settings, _ error) {
	// A package also has the number of a patch.
	if hello.Version != layout.Release && !strings.HasPrefix(hello.Version, layout.Release+".") {
		return s, fmt.Errorf("the package has release %q, but its host, the command reprise, has release %q; "+
			"install the package again, and unset REPRISE_BINARY if it names another host", hello.Version, layout.Release)
	}
	switch err := decodeStrictly(hello.body, &s); {
	case err != nil:
		return s, fmt.Errorf("read the settings: %w", err)
	case s.Token != "" && s.TokenFile != "":
		return s, errors.New("the settings have both a token and a file with a token; choose one")
	case s.PayloadKey != "" && s.PayloadKeyFile != "":
		return s, errors.New("the settings have both a payload key and a file with such keys; choose one")
	}
	return s, nil
}

// refuse gives the same error for hello, and for each request that is on its way already.
func refuse(g *guest, why error) error {
	refusal := callFailure(invalid(why))
	g.send(frame{Op: "hello", Version: layout.Release, Err: refusal})
	go g.route(func(f frame) {
		if f.Op == "request" {
			g.send(frame{Op: "reply", To: f.To, Err: refusal})
		}
	})
	return <-g.lost
}
