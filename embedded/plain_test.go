//go:build long

package embedded_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/cluster/httpapi"
	"github.com/reprise-run/reprise/embedded"
	"github.com/reprise-run/reprise/encryption"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/envelope"
	"github.com/reprise-run/reprise/worker"
)

func codecOf(t *testing.T, keys string) reprise.Codec {
	t.Helper()
	codec, err := encryption.FromText(keys)
	if err != nil {
		t.Fatal(err)
	}
	return codec
}

func startWith(t *testing.T, r *reprise.Registry) *embedded.Node {
	t.Helper()
	node, err := embedded.Start(t.Context(), consoleConfig(t), r)
	if err == nil {
		t.Cleanup(func() { _ = node.Stop(t.Context()) }) // at once, and it may report that
		err = node.Ready(t.Context())
	}
	if err != nil {
		t.Fatal(err)
	}
	return node
}

func isRefusedAsPlain(err error) bool {
	return errors.Is(err, client.ErrInvalid) && strings.Contains(err.Error(), "--accept-plain")
}

func TestEncryptionCoversErrors(t *testing.T) {
	r := reprise.NewRegistry(reprise.WithCodec(codecOf(t, "encrypt "+envelope.NewKey())))
	reprise.Bind(r, greet, func(_ *reprise.Orchestration, card string) (string, error) {
		return "", errors.New("declined: " + card)
	})
	node := startWith(t, r)
	if _, err := client.Execute(t.Context(), node.Client(), greet, "4242", client.WithID("a")); !strings.Contains(fmt.Sprint(err), "declined: 4242") {
		t.Errorf("with the key: %v", err)
	}
	if in, err := dial(t, node.APIAddr()).Status(t.Context(), "a"); err != nil || in.Failure.Message != history.EncryptedText {
		t.Errorf("without the key: %+v, %v", in.Failure, err)
	}
}

func TestTaskHubThatEncryptsRefusesPlainPayloads(t *testing.T) {
	key, ctx := envelope.NewKey(), t.Context()
	node := startWith(t, greeter(reprise.WithCodec(codecOf(t, "encrypt "+key))))
	keyless := dial(t, node.APIAddr())
	rawGreet := reprise.NewOrchestrator[reprise.Raw, reprise.Raw](greet.Name())
	errOf := func(_ any, err error) error { return err }
	mux := http.NewServeMux()
	mux.Handle(httpapi.Path+"/", node.HTTPAPI())
	mux.Handle(httpapi.OperationsPath+"/", node.HTTPOperations())
	webhook := func(path, body string) error {
		w := visit(mux, "POST", path, body, func(r *http.Request) {
			r.Host, r.RemoteAddr = "127.0.0.1", "127.0.0.1:1"
			if !strings.Contains(path, "/entities") { // these also take text
				r.Header.Set("Content-Type", "application/json")
			}
		})
		if w.Code == http.StatusAccepted {
			return nil
		}
		return fmt.Errorf("%w: %d %s", client.ErrInvalid, w.Code, w.Body)
	}
	token := history.AttemptToken{Hub: history.DefaultTaskHub, Instance: "a", Execution: "e"}.String()
	for what, err := range map[string]error{
		"start":          errOf(client.Run(ctx, keyless, greet, "a")),
		"execute":        errOf(client.Execute(ctx, keyless, greet, "a")),
		"event":          client.Raise(ctx, keyless, "a", reprise.NewEvent[string]("e"), "a"),
		"result":         client.CompleteActivity(ctx, keyless, token, "a"),
		"error":          keyless.FailActivity(ctx, token, reprise.FailureOf(nil, errors.New("a"))),
		"start by HTTP":  webhook(httpapi.Path+"/orchestrators/greet", `"a"`),
		"event by HTTP":  webhook(httpapi.Path+"/instances/a/raiseEvent/e", `"a"`),
		"operation":      webhook(httpapi.OperationsPath+"/Start", `{"name":"greet","input":"a"}`),
		"signal by HTTP": webhook(httpapi.Path+"/entities/account/a?op=add", `a`),
	} {
		if !isRefusedAsPlain(err) {
			t.Errorf("%s without the key: %v", what, err)
		}
	}
	for what, err := range map[string]error{
		"the key":             errOf(client.Execute(ctx, node.Client(), greet, "a")),
		"a key that decrypts": errOf(client.Execute(ctx, dial(t, node.APIAddr(), client.WithCodec(codecOf(t, "encrypt nothing\ndecrypt "+key))), greet, "a")),
		"Raw":                 errOf(client.Execute(ctx, node.Client(), rawGreet, reprise.Raw(`"a"`), client.WithID("stored"))),
		"Raw without the key": errOf(client.Execute(ctx, keyless, rawGreet, reprise.Raw(`"a"`))),
		"no value":            errOf(client.Run(ctx, keyless, reprise.NewOrchestrator[reprise.None, string]("greet"), reprise.None{})),
		"no body by HTTP":     webhook(httpapi.Path+"/orchestrators/greet", ""),
		"a stored value":      errOf(keyless.Restart(ctx, "stored", client.AsNew("again"), client.AllowRepeats())),
	} {
		if err != nil {
			t.Errorf("with %s: %v", what, err)
		}
	}

	if err := keyless.SetTaskHub(ctx, history.DefaultTaskHub, &history.HubSettings{AcceptPlain: true}, history.HubAcceptPlain); err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(errOf(client.Run(ctx, keyless, greet, "a")), webhook(httpapi.Path+"/orchestrators/greet", `"a"`)); err != nil {
		t.Errorf("after the operator has accepted them: %v", err)
	}
}

func TestOnlyRawValuesArePlainOnPurpose(t *testing.T) {
	key, ctx := envelope.NewKey(), t.Context()
	node := startWith(t, greeter(reprise.WithCodec(codecOf(t, "encrypt "+key))))
	keyless, decrypts := dial(t, node.APIAddr()), dial(t, node.APIAddr(), client.WithCodec(codecOf(t, "encrypt nothing\ndecrypt "+key)))
	raw, rawGreet := reprise.Raw(`"a"`), reprise.NewOrchestrator[reprise.Raw, reprise.Raw](greet.Name())
	rawEvent, event, ping := reprise.NewEvent[reprise.Raw]("e"), reprise.NewEvent[string]("e"), reprise.NewEvent[reprise.None]("e")
	box := reprise.NewEntity[int]("box")
	want := func(what string, err error, refused bool) {
		t.Helper()
		if isRefusedAsPlain(err) != refused || !refused && err != nil {
			t.Errorf("%s: %v", what, err)
		}
	}
	_, err := client.RunAndRaise(ctx, keyless, rawGreet, raw, ping, reprise.None{})
	want("a raw input and no data", err, false)
	_, err = client.RunAndRaise(ctx, keyless, rawGreet, raw, event, "a")
	want("a raw input and other data", err, true)
	_, err = client.RunAndRaise(ctx, keyless, greet, "a", rawEvent, raw)
	want("raw data and another input", err, true)

	row := func(p client.Prepared, err error) client.Prepared {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return p
	}
	open, err := client.Run(ctx, node.Client(), greet, "a", client.WithStartAt(time.Now().Add(time.Hour)))
	if err != nil {
		t.Fatal(err)
	}
	for name, relay := range map[string]*client.Client{"with the key": node.Client(), "without the key": keyless} {
		for what, c := range map[string]struct {
			row     client.Prepared
			refused bool
		}{
			"raw start":          {row(client.PrepareRun(ctx, keyless, rawGreet, raw)), false},
			"raw event":          {row(client.PrepareRaise(ctx, keyless, open.ID(), rawEvent, raw)), false},
			"raw signal":         {row(client.PrepareSignal(ctx, keyless, box.Key("a"), reprise.NewOperation[reprise.Raw, int](box, "put"), raw)), false},
			"raw start and data": {row(client.PrepareRunAndRaise(ctx, keyless, rawGreet, raw, rawEvent, raw)), false},
			"keys that decrypt":  {row(client.PrepareRun(ctx, decrypts, greet, "a")), false},
			"start":              {row(client.PrepareRun(ctx, keyless, greet, "a")), true},
			"event":              {row(client.PrepareRaise(ctx, keyless, open.ID(), event, "a")), true},
			"start and raw data": {row(client.PrepareRunAndRaise(ctx, keyless, greet, "a", rawEvent, raw)), true},
		} {
			want(what+", relay "+name, relay.Deliver(ctx, c.row, client.Receipt{ID: what + name, Sent: time.Now()}), c.refused)
		}
	}

	old := client.Prepared{Operation: "start", TaskHub: history.DefaultTaskHub, Instance: "old", Message: []byte("\x0a\x03old\x12\x05greet\x22\x05\x0a\x03\"a\"")}
	want("row of release 0.6, relay without the key", keyless.Deliver(ctx, old, client.Receipt{ID: "a", Sent: time.Now()}), true)
	want("row of release 0.6, relay with the key", node.Client().Deliver(ctx, old, client.Receipt{ID: "a", Sent: time.Now()}), false)
}

// The level rises by itself, and no webhook may be refused until somebody notices.
func TestPlainPayloadsCanBeAcceptedBeforeTheLevelRises(t *testing.T) {
	config, ctx := consoleConfig(t), t.Context()
	config.UpgradeAfter = -1
	start := func(level int) *embedded.Node {
		config.FormatLevel = level
		node, err := embedded.Start(ctx, config, greeter(reprise.WithCodec(codecOf(t, "encrypt "+envelope.NewKey()))))
		if err == nil {
			err = node.Ready(ctx)
		}
		if err != nil {
			t.Fatal(err)
		}
		return node
	}
	accept := func(node *embedded.Node) error {
		return node.Hubs().SetTaskHub(ctx, history.DefaultTaskHub, &history.HubSettings{AcceptPlain: true}, history.HubAcceptPlain)
	}
	old := start(7)
	if err := errors.Join(accept(old), old.Stop(ctx)); !errors.Is(err, cluster.ErrNeedsUpgrade) {
		t.Errorf("with a node that would forget the setting: %v", err)
	}
	node := start(8)
	defer node.Stop(ctx)
	if d, err := node.Admin().Describe(ctx); err != nil || d.FormatLevel != 7 {
		t.Fatalf("the level is %d: %v", d.FormatLevel, err)
	}
	accepted := accept(node)
	_, raised := node.Admin().UpgradeCluster(ctx)
	_, started := client.Run(ctx, dial(t, node.APIAddr()), greet, "a")
	if err := errors.Join(accepted, raised, started); err != nil {
		t.Error(err)
	}
}

// The nodes have no key.
func TestWorkersDecideWhetherATaskHubEncrypts(t *testing.T) {
	node := startWith(t, reprise.NewRegistry())
	keyless := dial(t, node.APIAddr())
	work := func(r *reprise.Registry, name string) (stop func()) {
		c := dial(t, node.APIAddr(), client.WithCodec(r.Codec()))
		ctx, cancel := context.WithCancel(t.Context())
		ended := make(chan error, 1)
		go func() { ended <- worker.Run(ctx, c, r, worker.WithLogger(slog.New(slog.DiscardHandler))) }()
		if _, err := client.Execute(ctx, c, reprise.NewOrchestrator[reprise.Raw, reprise.Raw](name), reprise.Raw(`"me"`)); err != nil { // it is connected then
			t.Error(err)
		}
		return func() { cancel(); <-ended }
	}
	wantRefusal := func(when string, c *client.Client, want bool) {
		t.Helper()
		if _, err := client.Run(t.Context(), c, greet, "a"); isRefusedAsPlain(err) != want || !want && err != nil {
			t.Errorf("%s: %v", when, err)
		}
	}
	stop := work(greeter(reprise.WithCodec(codecOf(t, "encrypt "+envelope.NewKey()))), greet.Name())
	wantRefusal("with a worker that encrypts", keyless, true)
	wantRefusal("in another task hub", keyless.InTaskHub("other"), false)
	stop()
	wantRefusal("while it is away", keyless, true)

	plain, echo := reprise.NewRegistry(), reprise.NewOrchestrator[string, string]("echo")
	reprise.Bind(plain, echo, func(_ *reprise.Orchestration, in string) (string, error) { return in, nil })
	stop = work(plain, echo.Name())
	wantRefusal("with another service that does not encrypt", keyless, false)
	stop()
	wantRefusal("while that is away", keyless, false)
}
