package access

import (
	"fmt"
	"maps"
	"slices"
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

// isRecorded reports whether the audit log gets a call with this need.
func isRecorded(n api.Need) bool { return n.Role&^(api.RoleRead|api.RoleMetrics) != 0 && !n.Follows }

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
	Roles map[string]api.Role
	// Expires is when the first of its tokens in the access file expires. Zero: none does.
	Expires time.Time
	// Warnings say why a grant of [ReadFile] can hardly match.
	Warnings []string

	id     string     // the claim sub, if an issuer vouches for the caller
	proof  oidc.Proof // likewise
	denied pace       // of the records about denied calls
}

// Check returns [ErrDenied] if the caller lacks what a call needs. The task hub matters only for the
// scope [api.InHub].
func (c *Caller) Check(need api.Need, hub string) error {
	has := func(r api.Role) bool {
		if r |= c.Roles[everyHub]; r&api.RoleAdminister == api.RoleAdminister {
			r |= api.RoleBackup
		}
		if r&api.RoleRead != 0 {
			r |= api.RoleMetrics
		}
		return r&need.Role == need.Role
	}
	where := "for all task hubs (\"*\")"
	switch need.Where {
	case api.Public:
		return nil
	case api.InHub:
		if has(c.Roles[hub]) {
			return nil
		}
		where = fmt.Sprintf("in task hub %q", hub)
	case api.Somewhere:
		if has(0) || slices.ContainsFunc(slices.Collect(maps.Values(c.Roles)), has) {
			return nil
		}
		where = "in a task hub"
	case api.Everywhere:
		if has(0) {
			return nil
		}
	}
	return fmt.Errorf("%w: %s needs the role %s %s; the access file of the node can grant it", ErrDenied, c.Name, need.Role, where)
}
