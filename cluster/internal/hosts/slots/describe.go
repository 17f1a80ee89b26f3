package slots

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/reprise-run/reprise/history"
)

// maxNamed is how many holders a description names.
const maxNamed = 3

// Describe says who holds the most of something. amount formats a part of it.
func Describe(held map[User]int, amount func(int) string) string {
	groups := held
	if len(held) > maxNamed { // a task hub or a name may say more than its many small parts
		byHub, byName := make(map[User]int), make(map[User]int)
		for u, n := range held {
			byHub[User{Hub: u.Hub}] += n
			byName[User{Activity: u.Activity}] += n
		}
		for _, coarse := range []map[User]int{byName, byHub} {
			if sum(groups, largest(groups))*2 < sum(coarse, largest(coarse)) {
				groups = coarse
			}
		}
	}
	var parts []string
	named := largest(groups)
	for _, u := range named {
		parts = append(parts, fmt.Sprintf("%s has %s", u, amount(groups[u])))
	}
	if len(groups) > len(named) {
		rest := -sum(groups, named)
		for _, n := range groups {
			rest += n
		}
		parts = append(parts, "others have "+amount(rest))
	}
	return strings.Join(parts, ", ")
}

// DescribeFor is [Describe] that names only the users of one task hub; if that is empty, all.
func DescribeFor(hub history.TaskHub, held map[User]int, amount func(int) string) string {
	own, others := make(map[User]int), 0
	for u, n := range held {
		if hub == "" || u.Hub == hub {
			own[u] = n
		} else {
			others += n
		}
	}
	var parts []string
	if len(own) > 0 {
		parts = append(parts, Describe(own, amount))
	}
	if others > 0 {
		parts = append(parts, "other task hubs have "+amount(others))
	}
	return strings.Join(parts, ", ")
}

// largest returns the users that hold the most, the largest first.
func largest(held map[User]int) (top []User) {
	for u, n := range held {
		i := len(top)
		for i > 0 && cmp.Or(cmp.Compare(held[top[i-1]], n), cmp.Compare(u.Hub, top[i-1].Hub), cmp.Compare(u.Activity, top[i-1].Activity)) < 0 {
			i--
		}
		top = slices.Insert(top, i, u)
		top = top[:min(len(top), maxNamed)]
	}
	return top
}

func sum(held map[User]int, users []User) (n int) {
	for _, u := range users {
		n += held[u]
	}
	return n
}

// String leaves out a part that is empty.
func (u User) String() string {
	switch {
	case u.Activity == "":
		return fmt.Sprintf("task hub %q", u.Hub)
	case u.Hub == "":
		return fmt.Sprintf("activity %q", u.Activity)
	}
	return fmt.Sprintf("activity %q of task hub %q", u.Activity, u.Hub)
}
