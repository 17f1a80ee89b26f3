package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/signal"
	"runtime"
	"strings"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/embedded"
	"github.com/reprise-run/reprise/preflight"
)

// stopPatience is how long a stop waits for HTTP requests. With the stop of the node, it fits 30 seconds.
const stopPatience = 3 * time.Second

func main() {
	ctx, cancel := signal.NotifyContext(context.Background(), embedded.StopSignals()...)
	defer cancel()
	if err := run(ctx, os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "orders:", err)
		os.Exit(1)
	}
}

// settings are the flags.
type settings struct {
	node      cluster.Config
	http      string
	payments  string
	preflight string
}

func parse(args []string) (s settings, err error) {
	flags := flag.NewFlagSet("orders", flag.ContinueOnError)
	flags.StringVar(&s.node.Name, "name", "", "`name` of this copy; never changed")
	flags.StringVar(&s.node.DataDir, "data", "", "`directory` for the data of this copy")
	flags.StringVar(&s.http, "http", "127.0.0.1:8081", "`address` for the HTTP API of the service")
	flags.StringVar(&s.node.APIAddr, "api", "127.0.0.1:4001", "`address` for clients of the cluster, such as the reprise command")
	flags.StringVar(&s.node.PeerAddr, "peer", "127.0.0.1:4002", "`address` for the other copies")
	flags.StringVar(&s.node.GossipAddr, "gossip", "127.0.0.1:4003", "`address` for membership")
	join := flags.String("join", "", "gossip `addresses` of all copies, comma-separated; empty: a single copy")
	flags.StringVar(&s.payments, "payments", "", "`URL` of the card company; empty: payments are only logged")
	flags.StringVar(&s.preflight, "preflight", "", "only check this program against the open orders of the cluster at this API `address`")
	if err := flags.Parse(args); err != nil {
		return s, err
	}
	if *join != "" {
		s.node.Join = strings.Split(*join, ",")
		s.node.BootstrapExpect = len(s.node.Join)
	}
	return s, nil
}

// run runs the service until ctx ends.
func run(ctx context.Context, args []string) (err error) {
	s, err := parse(args)
	if err != nil {
		return err
	}
	registry := reprise.NewRegistry()
	bind(registry, shop{payments{s.payments}})
	if s.preflight != "" {
		return preflight.Command(ctx, os.Stdout, s.preflight, registry)
	}

	// Each write to disk blocks one of Go's processors, so there should be some more.
	runtime.GOMAXPROCS(max(runtime.GOMAXPROCS(0), 8))

	// Start the node. It runs no orders while its code does not fit the open ones.
	s.node.Preflight = true
	node, err := embedded.Start(ctx, s.node, registry)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, node.Stop(context.Background())) }() // the other copies take over its orders

	// Start the HTTP API, which is a client of the node.
	mux := http.NewServeMux()
	mux.Handle("/", api{node.Client(), ctx}.handler())
	mux.Handle("/readyz", node.HTTPHandler())  // a rollout waits for this
	listener, err := net.Listen("tcp", s.http) // before the service says that it takes orders
	if err != nil {
		return err
	}
	orders := &http.Server{Handler: mux}
	ended := make(chan error, 1)
	go func() { ended <- orders.Serve(listener) }()
	defer func() {
		ctx, cancel := context.WithTimeout(context.Background(), stopPatience)
		defer cancel()
		err = errors.Join(err, orders.Shutdown(ctx))
	}()

	go func() {
		if node.Ready(ctx) == nil {
			fmt.Printf("orders: %s takes orders on http://%s\n", s.node.Name, s.http)
		}
	}()
	select {
	case <-ctx.Done():
		return nil
	case <-node.Served(): // Stop returns the reason
		return errors.New("the node has stopped")
	case err := <-ended:
		return err
	}
}
