package embedded

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"path/filepath"
	"runtime"
	"strconv"
	"syscall"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/cluster/httpapi"
	"github.com/reprise-run/reprise/cluster/server"
	"github.com/reprise-run/reprise/internal/errno"
)

// StopPatience is the time limit of [Node.Stop], not counting the wait for running activities.
const StopPatience = 15 * time.Second

// callPatience is how long [Node.Stop] waits for running calls. A frozen client would leave no time for the hand-over.
const callPatience = 2 * time.Second

// wantedProcs is the recommended GOMAXPROCS. Each write to disk blocks one of Go's processors,
// so a node with few of them cannot work while it writes.
const wantedProcs = 8

// Node is a node in this program, with a server for clients and a client of its own. It also
// has the methods of [cluster.Node], for example Ready, Metrics and Console. It is safe for
// concurrent use.
type Node struct {
	*cluster.Node
	client  *client.Client
	server  *server.Server
	console *nodeConsole
	api     *httpapi.Handler
	addr    string
	token   tokenFile
	// served is closed when the server has ended; err is its error.
	served chan struct{}
	err    error
}

// Start starts a node with the code of the registry, and a server for its clients. The node
// runs until Stop; ctx limits only the start. Start does not wait for the other nodes of the
// cluster: Ready does.
//
// Name and DataDir are required, unless Dev is set. The defaults of PeerAddr and GossipAddr are the two ports after
// that of APIAddr, on the same host. The default of AuditFile is audit.log in DataDir. With TLSCert, TLSKey and TLSCA,
// clients must use TLS. With HTTPAddr, the node serves the console and the HTTP API there.
//
// Without APIAddr, the node listens at [client.DefaultAddress]. Unless AccessFile or Insecure is set, that port demands
// a token, which package client and the command find if the same user runs them. Such a node opens ports for other
// nodes only if the configuration has a setting for them, such as Join.
//
// Errors are those of [cluster.Start], for example [cluster.ErrConfig] and
// [cluster.ErrPortInUse].
func Start(ctx context.Context, config cluster.Config, registry *reprise.Registry) (*Node, error) {
	private := config.APIAddr == "" && config.AccessFile == "" && !config.Insecure
	config, err := withAddresses(config)
	if err != nil {
		return nil, err
	}
	if err := config.Validate(); err != nil { // before it listens
		return nil, err
	}
	if config.AuditFile == "" && config.DataDir != "" {
		config.AuditFile = filepath.Join(config.DataDir, "audit.log")
	}
	listener, err := net.Listen("tcp", config.APIAddr)
	switch {
	case errno.Is(err, syscall.EADDRINUSE):
		return nil, fmt.Errorf("API address %s: %w: another program or node listens there; choose another address", config.APIAddr, cluster.ErrPortInUse)
	case err != nil:
		return nil, fmt.Errorf("%w: API address %s: %w", cluster.ErrConfig, config.APIAddr, err)
	}
	own := ownAddress(config.APIAddr, listener.Addr().String())
	config.APIAddr = listener.Addr().String() // it may have been port 0
	console := &nodeConsole{address: own, codec: registry.Codec()}
	if config.Console == nil {
		config.Console = console.open
	}
	var api *httpapi.Handler
	if config.WrapHTTP == nil {
		config.WrapHTTP = func(node *cluster.Node, pages http.Handler) http.Handler {
			api = httpapi.New(node, config.Logger)
			return api.Before(pages)
		}
	}
	lent := &activityClient{known: make(chan struct{})}
	node, err := cluster.Start(ctx, config, registry.WrapActivities(lent.wrap))
	if err != nil {
		lent.set(nil)
		return nil, errors.Join(err, console.close(), listener.Close())
	}
	options := []client.Option{client.WithCodec(registry.Codec()), direct()}
	if config.Dev { // the node stands at breakpoints, too, but it is there
		options = append(options, client.WithPatience(30*24*time.Hour))
	}
	if tls := node.ClientTLS(); tls != nil {
		options = append(options, client.WithTLS(tls))
	} else if private || node.Access().HasFile() {
		options = append(options, client.WithToken(node.Access().OwnToken()), onlyHere(own))
	}
	c, err := client.Dial([]string{own}, options...)
	if lent.set(c); err != nil {
		return nil, errors.Join(err, console.close(), node.Stop(ctx), listener.Close())
	}
	log := config.Logger
	if log == nil {
		log = slog.Default()
	}
	if api == nil { // the node does not serve it, but the program can
		api = httpapi.New(node, log)
	}
	n := &Node{Node: node, client: c, console: console, api: api, addr: config.APIAddr, served: make(chan struct{})}
	serving := server.Config{TLS: node.ServerTLS(), Logger: log, Ready: node.Serving, Metrics: node.Metrics()}
	if private {
		n.token = writeToken(listener.Addr(), node.Access().OwnToken(), config.DataDir, log)
		serving.Private = n.token.advice()
	}
	n.server = server.New(node, serving)
	go func() {
		defer close(n.served)
		if n.err = n.server.Serve(listener); n.err != nil {
			n.err = fmt.Errorf("serve the API at %s: %w", n.addr, n.err)
			log.Error("stopped serving clients", "error", n.err)
		}
	}()
	if procs := runtime.GOMAXPROCS(0); procs < wantedProcs {
		log.Info("GOMAXPROCS is low, which makes the node slower; set the environment variable, or call runtime.GOMAXPROCS before Start",
			"GOMAXPROCS", procs, "recommended", wantedProcs)
	}
	return n, nil
}

// defaultAddress is a variable for tests.
var defaultAddress = client.DefaultAddress

// withAddresses sets the default addresses.
func withAddresses(c cluster.Config) (cluster.Config, error) {
	if c.APIAddr == "" {
		c.APIAddr = defaultAddress
		if c.PeerAddr+c.GossipAddr+c.AdvertisePeerAddr+c.AdvertiseGossipAddr == "" && len(c.Join) == 0 && c.BootstrapExpect <= 1 {
			return c, nil // a port for other nodes would let any program on this machine pass for one
		}
	}
	host, text, err := net.SplitHostPort(c.APIAddr)
	if err != nil {
		return c, fmt.Errorf("%w: API address %q: %w", cluster.ErrConfig, c.APIAddr, err)
	}
	port, err := strconv.ParseUint(text, 10, 16)
	if err != nil {
		return c, fmt.Errorf("%w: API address %q: want a port from 0 to 65535", cluster.ErrConfig, c.APIAddr)
	}
	after := func(n uint64) string {
		if port == 0 { // every address gets a free port
			n = 0
		}
		return net.JoinHostPort(host, strconv.FormatUint(port+n, 10))
	}
	if c.PeerAddr == "" {
		c.PeerAddr = after(1)
	}
	if c.GossipAddr == "" {
		c.GossipAddr = after(2)
	}
	return c, nil
}

// Client returns a client of the cluster, with the codec of the registry. Stop closes it.
func (n *Node) Client() *client.Client { return n.client }

// HTTPAPI returns the management API of Durable Functions, for your own HTTP server:
//
//	mux.Handle(httpapi.Path+"/", node.HTTPAPI())
func (n *Node) HTTPAPI() http.Handler { return n.api }

// HTTPOperations returns all operations, for your own HTTP server. They include those that manage the cluster.
//
//	mux.Handle(httpapi.OperationsPath+"/", node.HTTPOperations())
func (n *Node) HTTPOperations() http.Handler { return n.api.Operations() }

// APIAddr returns the address for clients.
func (n *Node) APIAddr() string { return n.addr }

// Served returns a channel that is closed when the node has stopped serving clients: after
// Stop, or because its listener failed. Stop returns the error.
func (n *Node) Served() <-chan struct{} { return n.served }

// Stop stops the node. It hands its partitions over to other nodes, and waits for running activities: 15 seconds
// at most, unless [cluster.Config].StopGrace or [cluster.Node.WorkerStopGrace] say otherwise. Then it refuses new requests,
// gives running ones 2 seconds, and ends. An idle node stops at once. So does any node when ctx is done.
func (n *Node) Stop(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, StopPatience+n.WorkerStopGrace())
	defer cancel()
	n.PrepareStop(ctx)
	n.api.Stop(ctx)
	calls, cut := context.WithTimeout(ctx, callPatience)
	defer cut()
	removal := n.token.remove()
	n.server.Stop(calls)
	<-n.served
	err := errors.Join(n.err, removal, n.console.close()) // now, so that open pages do not wait for this node
	if stopErr := n.Node.Stop(ctx); stopErr != nil {
		err = errors.Join(err, fmt.Errorf("stop the node: %w", stopErr))
	}
	return errors.Join(err, n.client.Close())
}
