package api

import (
	"fmt"
	"strings"

	"github.com/reprise-run/reprise/history"
)

// Role is a set of rights in a task hub.
type Role uint8

// Each bit is a right. A role includes the rights of the smaller ones, except that work does not include read. Backup
// and metrics stand alone. A caller who may administer may also make backups, and one who may read gets metrics.
const (
	// RoleRead is to look at everything in the task hub.
	RoleRead Role = 1
	// RoleWork is to take and complete work items.
	RoleWork Role = 2
	// RoleOperate is to start, change and end instances.
	RoleOperate Role = 4 | RoleRead | RoleWork
	// RoleAdminister is to do everything.
	RoleAdminister Role = 8 | RoleOperate
	// RoleBackup is to make backups. It counts only for all task hubs.
	RoleBackup Role = 16
	// RoleMetrics is to read metrics. The access file grants it alone only for all task hubs.
	RoleMetrics Role = 32
)

// roles are the names in the access file.
var roles = []struct {
	name string
	role Role
}{{"administer", RoleAdminister}, {"operate", RoleOperate}, {"work", RoleWork}, {"read", RoleRead}, {"backup", RoleBackup}, {"metrics", RoleMetrics}}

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

// ParseRole returns the role that has a name in the access file.
func ParseRole(name string) (Role, error) {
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

// Stores reports whether a call with this need may store payloads in its task hub. Readers store nothing.
func (n Need) Stores() bool { return n.Role&RoleWork != 0 && n.Where == InHub }

// Refusal tells a person who lacks the role what they need for a call in a task hub.
func (n Need) Refusal(hub history.TaskHub) string {
	if n.Where == Everywhere {
		return fmt.Sprintf(`You need the role %s for all task hubs ("*").`, n.Role)
	}
	return fmt.Sprintf("You need the role %s in the task hub %q.", n.Role, hub)
}

// What calls need.
var (
	Everybody   = Need{Where: Public}
	AnyCaller   = Need{Where: Somewhere}
	Reader      = Need{Role: RoleRead}
	Worker      = Need{Role: RoleWork}
	Answerer    = Need{Role: RoleWork, Follows: true} // a worker that reports on work which it has taken
	Operator    = Need{Role: RoleOperate}
	Admin       = Need{Role: RoleAdminister}
	ReaderOfAny = Need{Role: RoleRead, Where: Somewhere}
	ReaderOfAll = Need{Role: RoleRead, Where: Everywhere}
	AdminOfAll  = Need{Role: RoleAdminister, Where: Everywhere}
)
