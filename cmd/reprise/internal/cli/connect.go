package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cmd/reprise/internal/login"
	"github.com/reprise-run/reprise/encryption"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/settings"
)

// Target holds the flags of all commands that call a cluster.
type Target struct {
	addresses []string
	givenOnly bool
	Hub       string
	tls       tlsFiles
	tokenFile string
	keyFile   string
	Output    string
	timeout   time.Duration
	options   []client.Option // of the running command, without its token
	// Token and PayloadKeys are texts that win over the files of the flags. They have no flags, because those are not secret.
	Token, PayloadKeys string
	// Anonymous is set for a command that shows no token.
	Anonymous bool
	// Serves is set for a command that makes calls for others. It applies [Target.Limit] and [Target.Explain] to each.
	Serves     bool
	noPayloads bool
}

// Flags adds the flags to a command.
func (t *Target) Flags(cmd *cobra.Command) {
	t.DialFlags(cmd)
	OutputFlag(cmd, &t.Output)
	cmd.Flags().BoolVar(&t.noPayloads, "no-payloads", false, "leave inputs, results and states out; the cluster does not send them")
	cmd.Flags().DurationVar(&t.timeout, "timeout", 0, "give up after this time (exit code 6); 0: no limit")
}

// DialFlags adds only the flags that [Target.Dial] needs.
func (t *Target) DialFlags(cmd *cobra.Command) {
	f := cmd.Flags()
	f.StringSliceVar(&t.addresses, "address", []string{client.DefaultAddress}, "API `addresses` of one or more nodes, comma-separated")
	f.BoolVar(&t.givenOnly, "given-addresses-only", false, "call no other nodes than those of --address, so that a proxy there sees all calls")
	f.StringVar(&t.Hub, "task-hub", string(history.DefaultTaskHub), "task hub, a namespace for instance IDs")
	settings.TLSFlags(cmd.Flags(), &t.tls.cert, &t.tls.key, &t.tls.ca)
	f.StringVar(&t.tokenFile, "token-file", "", "`file` with the token that says who you are")
	f.StringVar(&t.keyFile, "payload-key", "", "`file` with the keys that decrypt the payloads that you see, and encrypt those that you send")
}

// Asks returns the RunE of a command that calls a cluster.
func (t *Target) Asks(do func(ctx context.Context, c *client.Client, args []string) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		if err := clientEnvironment(cmd.Flags(), cmd.ErrOrStderr()); err != nil {
			return err
		}
		if err := CheckOutput(t.Output); err != nil {
			return err
		}
		if t.timeout < 0 {
			return Usage("--timeout %v is negative", t.timeout)
		}
		ctx, cancel := t.Limit(cmd.Context())
		defer cancel()
		c, err := t.dial(ctx, cmd)
		if err != nil {
			return err
		}
		if c = c.Decrypted(); t.noPayloads {
			c = c.WithoutPayloads()
		}
		if t.Serves {
			ctx = cmd.Context()
		}
		err = do(ctx, c, args)
		_ = c.Close() // no call is under way
		return t.Explain(err)
	}
}

// Dial returns a client for the flags of a command, and for their variables. The caller closes it.
func (t *Target) Dial(ctx context.Context, cmd *cobra.Command) (*client.Client, error) {
	if err := clientEnvironment(cmd.Flags(), cmd.ErrOrStderr()); err != nil {
		return nil, err
	}
	return t.dial(ctx, cmd)
}

func (t *Target) dial(ctx context.Context, cmd *cobra.Command) (*client.Client, error) {
	for _, a := range t.addresses {
		_, port, err := net.SplitHostPort(a)
		if n, e := strconv.ParseUint(port, 10, 16); err != nil || e != nil || n == 0 {
			return nil, Usage("--address %q: want host:port, with a port of 1 to 65535", a)
		}
	}
	options, err := t.tls.forClient()
	if err != nil {
		return nil, err
	}
	if t.keyFile == "" && cmd.Flags().Changed("payload-key") {
		return nil, Usage("--payload-key is empty; name the file with the keys, or leave the flag out")
	}
	codec, err := t.codec()
	if err != nil {
		return nil, err
	}
	options = append(options, client.WithTaskHub(history.TaskHub(t.Hub)), client.WithCodec(codec))
	if t.givenOnly {
		options = append(options, client.WithGivenAddressesOnly())
	}
	t.options = slices.Clip(options)
	token, err := t.token(ctx)
	if err != nil {
		return nil, err
	}
	if token != nil {
		options = append(options, token)
		if t.tls.ca == "" && slices.ContainsFunc(t.addresses, BeyondLoopback) {
			Printf(cmd.ErrOrStderr(), "reprise: the token travels unencrypted; use --tls-ca, unless the network encrypts it\n")
		}
	}
	c, err := client.Dial(t.addresses, options...)
	if err != nil {
		return nil, Usage("%w", err)
	}
	return c, nil
}

func (t *Target) codec() (reprise.Codec, error) {
	if t.PayloadKeys != "" {
		return encryption.FromText(t.PayloadKeys)
	}
	return PayloadCodec(t.keyFile)
}

// Limit returns a context that ends after --timeout.
func (t *Target) Limit(ctx context.Context) (context.Context, context.CancelFunc) {
	if t.timeout == 0 {
		return ctx, func() {}
	}
	return context.WithTimeoutCause(ctx, t.timeout, &timeoutError{t.timeout})
}

// Explain adds to the error of a call which flag may be its cause.
func (t *Target) Explain(err error) error {
	switch hub := history.TaskHub(t.Hub); {
	case hub != history.DefaultTaskHub && errors.Is(err, client.ErrNotFound):
		return fmt.Errorf("%w in task hub %q", err, hub)
	case errors.Is(err, client.ErrTLS):
		return fmt.Errorf("%w; %s", err, t.tls.advice())
	case errors.Is(err, client.ErrUnauthenticated) && !t.HasIdentity():
		return fmt.Errorf(`%w; set --token-file, or run "reprise login"`, err)
	}
	return err
}

// OmitsPayloads reports whether --no-payloads is set.
func (t *Target) OmitsPayloads() bool { return t.noPayloads }

// NeedPayloads refuses --no-payloads for something that would be useless or wrong without them.
func (t *Target) NeedPayloads(what string) error {
	if t.noPayloads {
		return Usage("%s needs the payloads; add --no-payloads=false, or leave that flag out", what)
	}
	return nil
}

// TryToken returns nil if the cluster knows the owner of a token, with any role. Call it within [Target.Asks].
func (t *Target) TryToken(ctx context.Context, token string) error {
	c, err := client.Dial(t.addresses, append(t.options, client.WithToken(token))...)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	_, err = c.Cluster(ctx)
	_ = c.Close() // no call is under way
	if errors.Is(err, client.ErrDenied) {
		return nil
	}
	return err
}

// Cluster returns the addresses, and whether they are called with TLS.
func (t *Target) Cluster() (addresses []string, tls bool) { return t.addresses, t.tls.ca != "" }

// HasIdentity reports whether the flags say who calls. Then "reprise login" has no effect.
func (t *Target) HasIdentity() bool { return t.tokenFile != "" || t.tls.cert != "" }

// token returns the option that shows a token; nil if there is none.
func (t *Target) token(ctx context.Context) (client.Option, error) {
	switch {
	case t.Token != "":
		return client.WithToken(t.Token), nil
	case t.Anonymous, t.tokenFile == "" && t.HasIdentity():
		return nil, nil
	case t.tokenFile != "":
		return client.WithTokenFile(t.tokenFile), nil
	}
	source, err := login.Find(t.Cluster())
	if errors.Is(err, login.ErrNone) {
		return nil, nil
	}
	if err != nil {
		return nil, Usage("%w", err)
	}
	// Within a call, a provider that does not answer would look like a node that does not.
	if _, err := source(ctx, ""); err != nil {
		return nil, cmp.Or[error](context.Cause(ctx), &AnswerError{Text: err.Error()})
	}
	return client.WithTokenFrom(func(ctx context.Context) (string, error) { return source(ctx, client.RefusedToken(ctx)) }), nil
}

// BeyondLoopback reports whether an address is on another machine, or may be.
func BeyondLoopback(address string) bool {
	host, _, _ := net.SplitHostPort(address) // it is valid
	return host != "localhost" && !net.ParseIP(host).IsLoopback()
}

// OutputFlag adds the flag --output. Check it with [CheckOutput].
func OutputFlag(cmd *cobra.Command, output *string) {
	cmd.Flags().StringVarP(output, "output", "o", "table", "output format: `json|table`")
}

// CheckOutput checks the flag --output.
func CheckOutput(form string) error {
	if form != "table" && form != "json" {
		return Usage("--output %q: want json or table", form)
	}
	return nil
}

// timeoutError says that --timeout passed. It is a [context.DeadlineExceeded].
type timeoutError struct{ after time.Duration }

func (e *timeoutError) Error() string {
	return fmt.Sprintf("not finished within %v (--timeout)", e.after)
}

func (e *timeoutError) Unwrap() error { return context.DeadlineExceeded }

// PayloadCodec returns the codec for the value of --payload-key.
func PayloadCodec(file string) (reprise.Codec, error) {
	if file == "" {
		return reprise.JSON, nil
	}
	codec, err := encryption.FromFile(file)
	if err != nil {
		return nil, Usage("--payload-key: %w", err)
	}
	return codec, nil
}
