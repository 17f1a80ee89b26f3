package access

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/internal/oidc"
)

// Errors of calls that are refused.
var (
	// ErrUnauthenticated: nobody knows who the caller is.
	ErrUnauthenticated = api.Errorf(api.CodeUnauthenticated, "not signed in")
	// ErrDenied: the caller lacks a role.
	ErrDenied = api.Errorf(api.CodeDenied, "permission denied")
	// ErrRevoked: the caller has lost the right during the call, which may have had an effect.
	ErrRevoked = api.Errorf(api.CodeRevoked, "the caller has lost the right")
	// ErrIssuerDown: the node cannot check the token now, so the caller should try again. It is an
	// [ErrUnauthenticated], too.
	ErrIssuerDown = api.Errorf(api.CodeIssuerDown, "%w: the node could not reach the issuer", ErrUnauthenticated)
)

// Role is a set of rights in a task hub.
type Role uint8

// Each bit is a right. A role includes the rights of the smaller ones, except that Work does not
// include Read. Backup and Metrics stand alone. A caller with Administer has Backup, and one with Read has Metrics.
const (
	// Read is to look at everything in the task hub.
	Read Role = 1
	// Work is to take and complete work items.
	Work Role = 2
	// Operate is to start, change and end instances.
	Operate Role = 4 | Read | Work
	// Administer is to do everything.
	Administer Role = 8 | Operate
	// Backup is to make backups. It counts only for all task hubs.
	Backup Role = 16
	// Metrics is to read metrics. The access file grants it alone only for all task hubs.
	Metrics Role = 32
)

// roles are the names in the access file.
var roles = []struct {
	name string
	role Role
}{{"administer", Administer}, {"operate", Operate}, {"work", Work}, {"read", Read}, {"backup", Backup}, {"metrics", Metrics}}

// String returns the names as the access file has them: "read", or "work and read".
func (r Role) String() string {
	var names []string
	for _, known := range roles {
		if r&known.role == known.role {
			names = append(names, known.name)
			r &^= known.role
		}
	}
	return strings.Join(names, " and ")
}

func parseRole(name string) (Role, error) {
	for _, known := range roles {
		if known.name == name {
			return known.role, nil
		}
	}
	return 0, fmt.Errorf("there is no role %q; want read, work, operate, backup, metrics or administer", name)
}

// Scope says where a caller needs a role.
type Scope uint8

const (
	// InHub is the task hub of the call.
	InHub Scope = iota
	// Somewhere is any task hub.
	Somewhere
	// Everywhere is all task hubs and the cluster itself: "*" in the access file.
	Everywhere
	// Public calls are for everybody, also for callers without an identity.
	Public
)

// Need is what a call needs of its caller. With a Scope but no Role, it needs only an identity.
type Need struct {
	Role  Role
	Where Scope
	// Follows is set for calls that only continue what another call began, perhaps thousands of
	// times. The audit log has only the first call.
	Follows bool
}

// recorded reports whether the audit log gets a call with this need.
func (n Need) recorded() bool { return n.Role&^(Read|Metrics) != 0 && !n.Follows }

// everyHub is the name in the access file for all task hubs and the cluster itself.
const everyHub = "*"

// Caller is somebody who calls the cluster.
type Caller struct {
	// Name stands in the audit log.
	Name string
	// Certificates are the names of the client certificates that stand for the caller.
	Certificates []string
	// Tokens says how many tokens stand for the caller.
	Tokens int
	// Roles has the roles by task hub. "*" is every hub and the cluster itself.
	Roles map[string]Role
	// Expires is when the first of its tokens in the access file expires. Zero: none does.
	Expires time.Time
	// Warnings say why a grant of [ReadFile] can hardly match.
	Warnings []string

	id     string     // the claim sub, if an issuer vouches for the caller
	proof  oidc.Proof // likewise
	denied pace       // of the records about denied calls
}

// Check returns [ErrDenied] if the caller lacks what a call needs. The task hub matters only for the
// scope [InHub].
func (c *Caller) Check(need Need, hub string) error {
	has := func(r Role) bool {
		if r |= c.Roles[everyHub]; r&Administer == Administer {
			r |= Backup
		}
		if r&Read != 0 {
			r |= Metrics
		}
		return r&need.Role == need.Role
	}
	where := "for all task hubs (\"*\")"
	switch need.Where {
	case Public:
		return nil
	case InHub:
		if has(c.Roles[hub]) {
			return nil
		}
		where = fmt.Sprintf("in task hub %q", hub)
	case Somewhere:
		if has(0) || slices.ContainsFunc(slices.Collect(maps.Values(c.Roles)), has) {
			return nil
		}
		where = "in a task hub"
	case Everywhere:
		if has(0) {
			return nil
		}
	}
	return fmt.Errorf("%w: %s needs the role %s %s; the access file of the node can grant it", ErrDenied, c.Name, need.Role, where)
}
