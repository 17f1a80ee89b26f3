// Package right has orchestrators in which nothing may be reported.
package right

import (
	"context"
	"embed"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log"
	"log/slog"
	oldrand "math/rand"
	"math/rand/v2"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"sync"
	"time"

	"github.com/google/uuid"
	"go.yaml.in/yaml/v3"
	"google.golang.org/protobuf/proto"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/reprisevet/testdata/shop"
)

var (
	errEmpty = errors.New("empty")
	pattern  = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile("a+") })
	logger   = slog.Default().With("host", os.Getenv("HOST"))
	limit    = 10
	prices   = map[string]int{}
	sizes    = []string{"s", "m"}
	cart     shop.Cart
	placed   = &struct{ created time.Time }{time.Now()}
	assets   embed.FS
	refund   reprise.Activity[int, int]
	options  = struct {
		name       string
		now, later func() time.Time
	}{"a", time.Now, func() time.Time { return time.Now() }}
)

func init() { fillPrices() }

func fillPrices() { prices["a"] = 1 }

func Setup() { refund = reprise.NewActivity[int, int]("refund") }

func constantGlobals(o *reprise.Orchestration) {
	refund.Call(o, limit+prices[options.name]+cart.Size())
	pattern().MatchString("a")
	_ = placed
	sortedCopy(sizes)
	own := options
	own.name = "b"
}

func sortedCopy(items []string) []string {
	items = slices.Clone(items)
	slices.Sort(items)
	return items
}

func standardLibrary(o *reprise.Orchestration, m map[string]int) {
	err := errors.Join(fmt.Errorf("%v: %w", m, errEmpty))
	_ = errors.Is(err, context.Canceled) || os.IsNotExist(err)
	text, _ := json.Marshal(m)
	json.Unmarshal(text, &m)
	o.Now().Add(time.Hour).After(time.Unix(0, 0))
	time.LoadLocation("Europe/Berlin")
	url.Parse(net.JoinHostPort(http.StatusText(200), filepath.Join("a", "b")))
	_ = http.Client{Timeout: time.Second}
	_ = net.Dialer{}
	fs.ReadFile(assets, "prices")
}

func libraries(o *reprise.Orchestration, m proto.Message) {
	uuid.Parse(o.NewID())
	uuid.NewSHA1(uuid.NameSpaceURL, nil)
	yaml.Marshal(m)
	proto.Marshal(proto.Clone(m))
}

func logs(o *reprise.Orchestration) {
	o.Log().InfoContext(context.Background(), "placed", "lag", time.Since(o.Now()))
	logger.Info("placed")
	log.Print("placed")
	fmt.Fprintln(os.Stderr, "placed")
	os.Stderr.WriteString("placed")
}

func repeatableRandom(o *reprise.Orchestration, seed int64) {
	oldrand.New(oldrand.NewSource(seed)).Intn(6)
	r := o.Rand()
	o.Go(func(o *reprise.Orchestration) { roll(r) })
}

func roll(r *rand.Rand) int { return r.IntN(6) }

func coroutines(o *reprise.Orchestration) {
	var group reprise.WaitGroup
	var mu reprise.Mutex
	c := reprise.NewChannel[int](1)
	group.Go(o, func(o *reprise.Orchestration) { c.Send(o, 1) })
	if mu.Lock(o) == nil && group.Wait(o) == nil {
		reprise.All(o, o.Timer(time.Hour))
	}
}

func activity(ctx context.Context, _ string) (int, error) { return time.Now().Hour(), ctx.Err() }

func notReplayed(c *reprise.OrchestrationCall, r *reprise.Registry) {
	reprise.Bind(r, shop.Charge, activity)
	reprise.Bind(r, shop.Charge, func(ctx context.Context, _ string) (int, error) { return os.Getpid(), ctx.Err() })
	c.Once(func() { time.Now() })
	began := c.Now()
	shop.Age.Handle(c.Orchestration, func(int) (time.Duration, error) { return time.Since(began), nil })
}
