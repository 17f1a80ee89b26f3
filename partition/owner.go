package partition

import (
	"strings"

	"github.com/reprise-run/reprise/partition/internal/rows"
)

// VisibleOwner returns the owner of a row if the row is a part of what clients see of an instance:
// its record, its history, its custom status, or something pending. For other rows it returns false.
func VisibleOwner(key string) (Owner, bool) {
	if len(key) < rows.TableHeader+2 {
		return "", false
	}
	switch Table(key[rows.TableHeader-1]) {
	case TableInstances, TableHistory, TableCustomStatus, TableActivities, TableTimersOf, TableChildren, TableCalls, TableSections:
	default:
		return "", false
	}
	return ownerOf(key)
}

// StreamOwner returns the owner of a stream's own row, which changes whenever readers may get more. For other rows
// it returns false.
func StreamOwner(key string) (Owner, bool) {
	if len(key) < rows.TableHeader+2 || TableOf(key) != TableStreams {
		return "", false
	}
	return ownerOf(key)
}

func ownerOf(key string) (Owner, bool) {
	path := key[rows.TableHeader:]
	end := 2 // of the slot
	for range 2 {
		i := strings.IndexByte(path[end:], 0)
		if i < 0 {
			return "", false
		}
		end += i + 1
	}
	return Owner(path[:end]), true
}
