package client

import (
	"fmt"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/keepalive"

	reprise "github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/envelope"
	"github.com/reprise-run/reprise/internal/internalapi"
)

// DefaultAddress is the address at which a node serves clients by default.
const DefaultAddress = "127.0.0.1:4001"

// Client calls a cluster. It is safe for concurrent use.
//
// Start with these names:
//
//   - [Dial] makes a client, and [Client.Close] releases it.
//   - [Run] starts an orchestration, [Handle.Result] waits for its output, and [Execute] does both.
//   - [Attach] returns the handle of one that was started earlier.
//   - [Raise] sends it an event, [Query] asks it a question, and [Cancel] asks it to end.
//   - [Client.List] finds instances, [Client.Status] describes one, and [Client.Why] says what it waits for.
type Client struct {
	config config
	nodes  *nodes
	// run is the execution with which an instance was started, if all calls are for that run
	// only; see [Handle.Client].
	run history.ExecutionID
	// messageID is that of [Client.WithMessageID]; nil: there is none.
	messageID *string
	// badHub says why the name that [Client.InTaskHub] got is not valid.
	badHub error
	// decrypts is the codec of [Client.Decrypted]; nil: payloads pass as they are.
	decrypts *envelope.Codec
	// untyped is set by [Client.Decrypted], also without keys.
	untyped bool
	// noPayloads is set by [Client.WithoutPayloads].
	noPayloads bool
	// borrowed says that the connections belong to a node or worker; see [From].
	borrowed bool
}

// only returns a client whose calls fail with [ErrReplaced] if the instance was not started as
// the given execution. An empty one is any.
func (c *Client) only(run history.ExecutionID) *Client {
	bound := *c
	bound.run = run
	return &bound
}

func init() {
	internalapi.RunOf = func(c any) string { return string(c.(*Client).run) }
	internalapi.OnlyRun = func(c any, run string) any { return c.(*Client).only(history.ExecutionID(run)) }
}

// Dial returns a client for the cluster of the nodes at the given addresses (host:port, at
// least one). It does not connect yet, so an address at which no node answers is not an
// error here.
//
// The client trusts these addresses. It calls other nodes only if they prove that they belong to the
// same cluster; see also [WithGivenAddressesOnly].
//
// Without an option for a token, the client finds that of an embedded node which the same user runs on this machine.
func Dial(addresses []string, opts ...Option) (*Client, error) {
	c := config{hub: history.DefaultTaskHub, codec: reprise.JSON, patience: 10 * time.Second, now: time.Now}
	for _, opt := range opts {
		opt(&c)
	}
	if len(addresses) == 0 {
		return nil, fmt.Errorf("dial: no address is given")
	}
	if err := history.ValidateTaskHub(c.hub); err != nil {
		return nil, fmt.Errorf("dial: %w", err)
	}
	switch {
	case c.tokenFrom != nil && c.token != nil:
		return nil, fmt.Errorf("dial: there is both a token and a function that returns tokens")
	case c.tokenFrom != nil:
		c.dial = append(c.dial, grpc.WithPerRPCCredentials(c.tokenFrom))
	case c.token != nil:
		if _, err := c.token.get(); err != nil {
			return nil, fmt.Errorf("dial: %w", err)
		}
		c.dial = append(c.dial, grpc.WithPerRPCCredentials(c.token))
	default:
		c.dial = append(c.dial, grpc.WithPerRPCCredentials(new(portTokens)))
	}
	s := security{tls: c.tls}
	if c.tlsFiles != nil {
		renewed, err := newRenewedTLS(*c.tlsFiles)
		if err != nil {
			return nil, fmt.Errorf("dial: %w", err)
		}
		s.renewed = renewed
	}
	dial := append([]grpc.DialOption{
		grpc.WithChainUnaryInterceptor(decryptUnary, explainUnary), grpc.WithChainStreamInterceptor(decryptStream, explainStream),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(maxAnswerBytes), grpc.MaxCallSendMsgSize(maxMessageBytes)),
		// With windows that grow, gRPC sends a ping after almost every answer, to measure the link.
		grpc.WithStaticStreamWindowSize(4 << 20),
		grpc.WithStaticConnWindowSize(16 << 20),
		keepaliveParams(false),
		connectParams(time.Second),
		grpc.WithStatsHandler(transferObserver{}),
	}, c.dial...)
	return &Client{config: c, nodes: newNodes(addresses, dial, s, c)}, nil
}

// keepaliveParams returns the pings that detect a dead node, also during a wait of minutes. Nodes allow them
// without calls, but proxies may not.
func keepaliveParams(withoutCalls bool) grpc.DialOption {
	return grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: 10 * time.Second, Timeout: 3 * time.Second, PermitWithoutStream: withoutCalls})
}

// connectParams returns the timing of attempts to connect, with the longest pause between them.
func connectParams(longest time.Duration) grpc.DialOption {
	return grpc.WithConnectParams(grpc.ConnectParams{
		Backoff:           backoff.Config{BaseDelay: 50 * time.Millisecond, Multiplier: 1.6, Jitter: 0.2, MaxDelay: longest},
		MinConnectTimeout: 2 * time.Second,
	})
}

// The largest messages that nodes receive and send.
const (
	maxMessageBytes = 64 << 20
	maxAnswerBytes  = 96 << 20
)

// TaskHubName returns the task hub in which the client works.
func (c *Client) TaskHubName() history.TaskHub { return c.config.hub }

// InTaskHub returns a client that works in another task hub. Both share their connections, so closing one
// closes the other. If the name is not valid, all calls fail with [ErrInvalid].
func (c *Client) InTaskHub(hub history.TaskHub) *Client {
	other := c.only("")
	other.config.hub, other.badHub = hub, history.ValidateTaskHub(hub)
	return other
}

// Close closes the connections. Calls under way fail.
func (c *Client) Close() error {
	if c.borrowed {
		return nil
	}
	return c.nodes.close()
}
