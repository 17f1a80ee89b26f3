package access

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/internal/certs"
)

// Names of callers that no access file has.
const (
	anonymous      = "anonymous"
	nodeNamePrefix = "node " // before the name of a node
)

// Config configures a [Control].
type Config struct {
	// File is the access file. If it is empty, every client certificate may do everything.
	File string
	// Insecure lets callers without an identity do everything, if there is no access file.
	Insecure bool
	// Audit is the file with the audit log; "-" is Logger, and "" keeps no audit log.
	Audit string
	// KeysDir is a directory for the public keys of issuers, so that they outlast a restart. Empty: none.
	KeysDir string
	// Node is the name of the node.
	Node string
	// Connections limits the open connections of clients. 0: half of the files that the process may
	// open.
	Connections int
	// Logger gets what people should know. Nil: slog.Default.
	Logger *slog.Logger
}

// Control decides for one node who may do what. It is safe for concurrent use. A nil Control allows
// everything.
type Control struct {
	cfg   Config
	log   *slog.Logger
	rules atomic.Pointer[rules] // nil: there is no access file
	audit *auditLog             // nil: none
	used  reading               // the last content that was tried; only Run uses it
	bad   atomic.Bool           // it has a mistake, so older rules are in force

	own       string // a token that only this process knows
	ownDigest digest
	visits    sync.Map // digest of a token → Credentials, for each request in [Web.Visit]

	wrong     atomic.Uint64 // wrong tokens
	delayed   chan struct{} // has an item for each wrong token whose refusal is held back
	strangers pace          // of the records about callers that nobody knows

	learning    chan struct{} // has an item for each call that waits for the keys of an issuer
	redeeming   chan struct{} // and for each sign-in that waits for its tokens
	unrefreshed pace          // of the log lines about sessions

	secrets func() [][]byte               // for sessions; nil: none
	revoked func(*x509.Certificate) error // nil: no certificate is

	signedOut   signedOut
	tellSignOut func(context.Context, string) error // nil: there are no other nodes

	connections *connections // of clients

	mu   sync.Mutex // guards long, and the token, timer and lapse of each call
	long map[*Admission]struct{}
}

// Open returns the Control of a node. It reads the access file; [Control.Run] follows its changes.
func Open(cfg Config) (*Control, error) {
	if cfg.Logger == nil {
		cfg.Logger = slog.Default()
	}
	c := &Control{cfg: cfg, log: cfg.Logger, delayed: make(chan struct{}, maxDelayed), long: map[*Admission]struct{}{}}
	c.connections = newConnections(cfg.Connections, c.log)
	c.learning, c.redeeming = make(chan struct{}, maxLearning), make(chan struct{}, maxRedeeming)
	c.own, _ = NewToken()
	c.ownDigest = digestOf(c.own)
	if cfg.File != "" {
		c.used = read(cfg.File)
		r, err := c.used.rules(cfg.File)
		if err != nil {
			return nil, err
		}
		c.adopt(r)
	}
	var err error
	c.audit, err = openAudit(cfg.Audit, cfg.Logger)
	return c, err
}

// Close closes the audit log. No call may be under way.
func (c *Control) Close() error { return c.audit.close() }

// HasFile reports whether there is an access file.
func (c *Control) HasFile() bool { return c.rules.Load() != nil }

// Isolates reports whether the access file hides the names of a task hub from callers without a role in it.
func (c *Control) Isolates() bool { return c != nil && c.HasFile() && c.rules.Load().isolate }

// Sees reports whether the caller in a context of [Control.Admit] may learn the names in a task hub; "*" is all
// of them. It is true in other contexts.
func (c *Control) Sees(ctx context.Context, hub string) bool {
	a, ok := ctx.Value(admissionKey{}).(*Admission)
	if !ok || !c.Isolates() {
		return true
	}
	roles := cmp.Or(a.rechecked.Load(), a.Caller).Roles
	return (roles[hub]|roles[everyHub])&(api.RoleRead|api.RoleMetrics) != 0
}

// RefuseCertificates refuses all calls with a certificate for which revoked returns an error. Call it before the
// first call. The function must be quick, and safe for concurrent use.
func (c *Control) RefuseCertificates(revoked func(*x509.Certificate) error) { c.revoked = revoked }

// OwnToken returns a token with which this process may do everything on its own node. No other node
// accepts it, and it ends with the process.
func (c *Control) OwnToken() string { return c.own }

// Credentials are what a caller shows.
type Credentials struct {
	// Token is a bearer token. It counts more than a certificate.
	Token string
	// Certificate is the client certificate, if it is verified.
	Certificate *x509.Certificate
	// Local is set if only programs on the same machine can reach the port.
	Local bool
	// Private is set if the port does not trust those programs. It tells them how to get [Control.OwnToken].
	Private string
	// Address is where the call comes from.
	Address string

	until   time.Time // the end of the session that holds the token; zero: there is none
	session string    // its ID
}

var (
	errNoIdentity   = fmt.Errorf("%w: this call needs a token or a client certificate", ErrUnauthenticated)
	errBadToken     = fmt.Errorf("%w", ErrUnauthenticated) // marks the refusals that are counted and held back
	errWrongToken   = fmt.Errorf("%w: the access file of the node does not have this token", errBadToken)
	errSessionEnded = fmt.Errorf("%w: the session has ended", ErrUnauthenticated)
)

// refusalOf refuses somebody as unknown, although the audit log can name them.
type refusalOf struct {
	caller *Caller
	error
}

func (r refusalOf) Unwrap() error { return r.error }

// identify returns who shows the credentials.
func (c *Control) identify(cr Credentials) (*Caller, error) {
	r := c.rules.Load()
	var name string
	if cr.Certificate != nil {
		if c.revoked != nil {
			if err := c.revoked(cr.Certificate); err != nil {
				return nil, fmt.Errorf("%w: %w", ErrUnauthenticated, err)
			}
		}
		node, isNode := certs.NodeOf(cr.Certificate)
		if name = certs.CallerOf(cr.Certificate); isNode {
			name = nodeNamePrefix + node
		}
		if cr.Token == "" && isNode || r == nil {
			return almighty(name), nil
		}
	}
	var d digest
	if cr.Token != "" {
		d = digestOf(cr.Token)
	}
	switch {
	case !cr.until.IsZero() && !time.Now().Before(cr.until), c.signedOut.has(cr.session):
		return nil, errSessionEnded
	case cr.Token != "" && d == c.ownDigest:
		return almighty(nodeNamePrefix + c.cfg.Node), nil
	case r == nil && cr.Private != "":
		return nil, fmt.Errorf("%w: %s", ErrUnauthenticated, cr.Private)
	case r == nil && (cr.Local || c.cfg.Insecure):
		return anonymousCaller, nil
	case r == nil:
		return nil, fmt.Errorf("%w: this call needs a client certificate; the node has no access file, so it knows no tokens", ErrUnauthenticated)
	case cr.Token != "":
		return r.callerOf(cr.Token, d)
	case cr.Certificate != nil:
		if caller := r.certificates[name]; caller != nil {
			return caller, nil
		}
		return nil, fmt.Errorf("%w: the access file of the node has nobody with the certificate %q", ErrUnauthenticated, name)
	}
	return nil, errNoIdentity
}

// almighty returns a caller who may do everything.
func almighty(name string) *Caller { return &Caller{Name: name, Roles: allRoles} }

// anonymousCaller is shared, and never changes.
var anonymousCaller = almighty(anonymous)

// allRoles is shared, and never changes.
var allRoles = map[string]api.Role{everyHub: api.RoleAdminister}

// Call is a call that somebody makes.
type Call struct {
	Credentials
	Method  string // such as "/TaskHubSidecarService/StartInstance" or "GET /metrics"
	Needs   api.Need
	TaskHub string // for the scope [InHub]
	// Long is set for calls that can take long. They end when their caller loses the right. If such a
	// call is recorded, its first record comes when it begins, in case the node stops meanwhile.
	Long bool
	// Cancel ends the context of a long call. If it is nil, [Control.Admit] makes a context that it can end.
	// [Admission.End] does not call it.
	Cancel context.CancelCauseFunc
	// About is what the call is about, as far as that is known when it begins.
	About api.Subject
}

// Admission is a call that was admitted or refused.
type Admission struct {
	// Caller is who makes the call. Nil: that is not known.
	Caller *Caller

	control *Control
	call    Call
	began   time.Time
	refusal error
	revoke  context.CancelCauseFunc // of long calls
	expiry  *time.Timer             // of long calls whose credentials expire
	lapse   context.CancelCauseFunc // set by [Outlast]
	lapsed  atomic.Bool             // see [Lapsed]

	rechecked atomic.Pointer[Caller] // of long calls: the caller with the latest roles; nil: Caller
}

// Admit checks a call. The error is [ErrUnauthenticated] or [ErrDenied]. The context that it returns
// is for the call. It also ends when the caller of a long call loses the right; its cause is then
// [ErrRevoked]. End must be called in any case.
func (c *Control) Admit(ctx context.Context, call Call) (context.Context, *Admission, error) {
	if c == nil || call.Needs.Where == api.Public {
		return ctx, nil, nil
	}
	var err error
	if call.Credentials, err = c.visitorFor(call.Credentials); err != nil {
		return ctx, nil, err // no record: it happens whenever a visitor leaves a page that still loads
	}
	a := &Admission{control: c, call: call, began: time.Now()}
	if a.refusal = c.learnKey(ctx, call.Token); a.refusal != nil {
		return ctx, a, a.refusal
	}
	if call.Long {
		if a.revoke = call.Cancel; a.revoke == nil {
			ctx, a.revoke = context.WithCancelCause(ctx)
		}
		c.mu.Lock()
		c.long[a] = struct{}{} // before the check, so that no change of the rules is missed
		c.mu.Unlock()
	}
	a.Caller, a.refusal = c.check(call)
	if errors.Is(a.refusal, errBadToken) {
		a.refusal = c.holdBack(ctx, a.refusal)
	}
	if a.Caller != nil {
		c.connections.know(call.Address)
	}
	if a.refusal != nil {
		return ctx, a, a.refusal
	}
	if call.Long && c.records(call.Needs) {
		c.audit.add(a.record("began", call.About))
	}
	if call.Long && !c.endOf(call.Credentials, a.Caller).IsZero() {
		a.lockAndRecheck()
	}
	return context.WithValue(ctx, admissionKey{}, a), a, nil
}

// Knows reports whether [Control.Admit] is certain to admit a call that needs no role. If so, it marks the
// connection as known. It is cheaper than Admit, but neither records nor slows down a refusal.
// So ask Admit if it returns false.
func (c *Control) Knows(cr Credentials) bool {
	if c == nil {
		return true
	}
	if _, err := c.check(Call{Credentials: cr, Needs: api.Need{Where: api.Somewhere}}); err != nil || strings.HasPrefix(cr.Token, visitPrefix) {
		return false
	}
	c.connections.know(cr.Address)
	return true
}

type admissionKey struct{}

// CallerOf returns who makes a call, from the context of [Control.Admit]. If that is not known, the caller has
// no name and no roles.
func CallerOf(ctx context.Context) *Caller {
	if a, ok := ctx.Value(admissionKey{}).(*Admission); ok {
		return a.Caller
	}
	return &Caller{}
}

// May reports whether the caller of an admitted call has what another call would need. Without access control, it has.
func May(ctx context.Context, need api.Need, hub string) bool {
	a, controlled := ctx.Value(admissionKey{}).(*Admission)
	return !controlled || a.Caller.Check(need, hub) == nil
}

func (c *Control) check(call Call) (*Caller, error) {
	caller, err := c.identify(call.Credentials)
	if err != nil {
		return nil, err
	}
	return caller, caller.Check(call.Needs, call.TaskHub)
}

// End ends a call and records it, if it changes something or was refused. The result is "ok" or the
// reason of the failure.
func (a *Admission) End(result string, about api.Subject) {
	if a == nil {
		return
	}
	c := a.control
	if a.revoke != nil {
		c.mu.Lock()
		delete(c.long, a)
		if a.expiry != nil {
			a.expiry.Stop()
		}
		c.mu.Unlock()
		if a.call.Cancel == nil {
			a.revoke(nil)
		}
	}
	if !a.Recorded() {
		return
	}
	r := a.record(result, about)
	if errors.Is(a.refusal, ErrDenied) {
		more, ok := a.Caller.denied.next(maxDenied)
		if !ok {
			return
		}
		r.More = more
	}
	if errors.Is(a.refusal, ErrUnauthenticated) {
		// Anybody can cause these, so their number must be bounded.
		more, ok := c.strangers.next(1)
		if !ok {
			return
		}
		r.More = more
		c.log.Warn("refused a caller that is not known", "address", r.Address, "call", r.Call, "reason", a.refusal, "more", more)
	}
	c.audit.add(r)
}

// records reports whether an admitted call goes into the audit log.
func (c *Control) records(need api.Need) bool { return c.audit != nil && isRecorded(need) }

// Recorded reports whether [Admission.End] may write a record. If not, it does not look at its arguments.
func (a *Admission) Recorded() bool {
	return a != nil && (a.refusal != nil || a.control.records(a.call.Needs))
}

func (a *Admission) record(result string, about api.Subject) Record {
	r := Record{
		Time: a.began, Address: a.call.Address, Call: a.call.Method, TaskHub: a.call.TaskHub, Subject: about,
		Result: result, Seconds: time.Since(a.began).Seconds(),
	}
	refused, _ := errors.AsType[refusalOf](a.refusal)
	if caller := cmp.Or(a.Caller, refused.caller); caller != nil {
		r.Caller, r.CallerID = caller.Name, caller.id
	}
	return r
}

// Stats are the figures of a Control for metrics.
type Stats struct {
	WrongTokens uint64
	BadFile     bool      // the access file has a mistake
	AuditErrors uint64    // records that could not be written
	IssuersDown int       // issuers whose keys could not be fetched the last time
	TokenExpiry time.Time // the earliest in the access file, even if it has passed; zero: none
}

// Stats returns the figures.
func (c *Control) Stats() Stats {
	s := Stats{WrongTokens: c.wrong.Load(), BadFile: c.bad.Load(), AuditErrors: c.audit.failures()}
	if r := c.rules.Load(); r != nil {
		for _, end := range r.expiries {
			s.TokenExpiry = earlier(s.TokenExpiry, end)
		}
		for _, i := range r.issuers {
			if i.console.Provider.Down() {
				s.IssuersDown++
			}
		}
	}
	return s
}
