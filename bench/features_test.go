package bench

import (
	"bytes"
	"context"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/encryption"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/testcluster"
)

// This file uses only what release 0.6 has too, so that bench/compare can add it to that build with -add.

var (
	ledgersFlag = flag.Int("ledgers", 1, "entities of W17")
	encryptFlag = flag.Bool("encrypt", true, "encrypt the payloads of W18")
	viaFlag     = flag.String("via", "http", "how W19 calls the cluster: http; grpc for a start and a wait; execute for both in one call")
	bodyFlag    = flag.Int("body", 100, "bytes of the input and the output of W19")
)

const roleEncrypting = "encrypting node"

func init() {
	badDayCode = append(badDayCode, bindLedger)
	roles[roleEncrypting] = func() {
		r := reprise.NewRegistry(reprise.WithCodec(encrypting()))
		bindAll(r)
		testcluster.RunRegistry(r)
	}
}

// ledger is a large state that has many small parts.
type ledger struct {
	Accounts map[string]ledgerAccount `json:"accounts"`
	Recent   []string                 `json:"recent"`
}

type ledgerAccount struct {
	Owner   string    `json:"owner"`
	Balance int       `json:"balance"`
	Updated time.Time `json:"updated"`
}

var (
	ledgers = reprise.NewEntity[ledger]("bench.ledger")
	// book changes one account. The first call creates as many as its input says.
	book = reprise.NewOperation[int, int](ledgers, "book")
)

func bindLedger(r *reprise.Registry) {
	reprise.Bind(r, book, func(e *reprise.EntityContext, l *ledger, accounts int) (int, error) {
		if !e.Exists() {
			l.Accounts = make(map[string]ledgerAccount)
			for i := range accounts {
				l.Accounts[fmt.Sprint("account-", i)] = ledgerAccount{Owner: newNoise(20), Updated: e.Now()}
			}
		}
		name := fmt.Sprint("account-", e.Rand().IntN(accounts))
		a := l.Accounts[name]
		a.Balance, a.Updated = a.Balance+1, e.Now()
		l.Accounts[name], l.Recent = a, append(l.Recent[max(0, len(l.Recent)-9):], name)
		return a.Balance, nil
	})
}

// BenchmarkW17 calls an entity with a large state. Each call changes a small part.
func BenchmarkW17(b *testing.B) {
	const accountBytes = 100
	var calls atomic.Int64
	w := workload{name: "W17", steps: 1, once: func(ctx context.Context, api *client.Client) error {
		calls.Add(1)
		_, err := client.CallEntity(ctx, api, ledgers.Key(fmt.Sprint(rand.IntN(*ledgersFlag))), book, max(1, *payloadFlag/accountBytes))
		return err
	}}
	loops(b, w, func(b *testing.B, api *client.Client, _ *result) {
		sum := 0
		for e, err := range client.Entities(b.Context(), api, ledgers) {
			if err != nil {
				b.Fatal(err)
			}
			for _, a := range e.State.Accounts {
				sum += a.Balance
			}
		}
		if sum != int(calls.Load()) {
			b.Errorf("%d calls were booked, want %d", sum, calls.Load())
		}
	}, 1, 64)
}

func encrypting() reprise.Codec {
	codec, err := encryption.FromText("encrypt " + strings.Repeat("A", 43) + "=")
	if err != nil {
		panic(err)
	}
	return codec
}

// BenchmarkW18 is W11R with encryption.
func BenchmarkW18(b *testing.B) {
	limit(b)
	role, codec := roleNode, reprise.JSON
	if *encryptFlag {
		role, codec = roleEncrypting, encrypting()
	}
	c, _ := startCluster(b, func(c *testcluster.Config) { c.Role = role })
	api, err := client.Dial(c.APIAddrs(), client.WithCodec(codec))
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { api.Close() })
	warm(b, api)
	w := workload{name: "W18", steps: 5, once: func(ctx context.Context, api *client.Client) error {
		return workload{name: "W18", orchestration: freshSequence, input: value{N: 5, Pad: newNoise(*payloadFlag)}}.run(ctx, api)
	}}
	for _, n := range concurrencies(b, 64) {
		b.Run(fmt.Sprintf("at=%d", n), func(b *testing.B) { keep(b, measure(b, c, api, w, n)) })
	}
}

// BenchmarkW19 starts an empty orchestration over HTTP, at any node, and waits for its output.
func BenchmarkW19(b *testing.B) {
	limit(b)
	c, api := startCluster(b, func(c *testcluster.Config) { c.Console = true })
	warm(b, api)
	w := workload{name: "W19", orchestration: empty, input: value{Pad: newNoise(*bodyFlag)}}
	web := &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 1024}}
	b.Cleanup(web.CloseIdleConnections)
	switch *viaFlag {
	case "execute":
	case "grpc": // a start and a wait
		w.during = func(context.Context, *client.Client, history.InstanceID, value) error { return nil }
	case "http":
		w.once = func(ctx context.Context, _ *client.Client) error {
			base := strings.TrimSuffix(c.Nodes[rand.IntN(len(c.Nodes))].ConsoleURL(), "/console/")
			return post(ctx, web, base+"/runtime/webhooks/durabletask/orchestrators/"+empty.Name()+"?timeout=60", w.input)
		}
	default:
		b.Fatalf("-via is %q; want http, grpc or execute", *viaFlag)
	}
	for _, n := range concurrencies(b, 64) {
		b.Run(fmt.Sprintf("at=%d", n), func(b *testing.B) { keep(b, measure(b, c, api, w, n)) })
	}
}

// post sends a value, and expects that the answer has it, too.
func post(ctx context.Context, web *http.Client, url string, in value) error {
	body, err := reprise.JSON.Encode(in)
	if err != nil {
		return err
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, url, bytes.NewReader(body))
	if err != nil {
		return err
	}
	request.Header.Set("Content-Type", "application/json")
	answer, err := web.Do(request)
	if err != nil {
		return err
	}
	defer answer.Body.Close()
	var out value
	if body, err = io.ReadAll(answer.Body); err == nil {
		err = reprise.JSON.Decode(body, &out)
	}
	if err == nil && (answer.StatusCode != http.StatusOK || out != in) {
		err = fmt.Errorf("%s: %.200s", answer.Status, body)
	}
	return err
}
