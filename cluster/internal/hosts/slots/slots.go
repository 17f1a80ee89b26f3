package slots

import "github.com/reprise-run/reprise/history"

// User is an activity in one task hub. Hub is empty if the slots serve only one.
type User struct {
	Hub      history.TaskHub
	Activity string
}

// Reserve returns how many slots are kept for users that have few. A capacity below 8 has none, so a program
// that needs all of its few slots at the same time gets them.
func Reserve(capacity int) int { return capacity / 8 }

// Room returns how many more slots a user can take at most, if it holds some and so many are free.
func Room(capacity, free, held int) int {
	if free <= 0 {
		return 0
	}
	reserve := Reserve(capacity)
	share := max(min(free, reserve)/4, 1)
	return max(free-reserve, share-held, 0)
}

// Table knows who holds the slots of a node or a worker. The zero value is empty. It is not safe for concurrent use.
type Table struct {
	used   int
	byUser map[User]int
	// The slots that were taken from the reserve.
	reserveByHub  map[history.TaskHub]int
	reserveByName map[string]int
}

// Slot is a slot that was taken.
type Slot struct {
	user     User
	reserved bool
}

// Admits reports whether a user may take another slot.
func (t *Table) Admits(u User, capacity int) bool {
	free := capacity - t.used
	if free > Reserve(capacity) {
		return true
	}
	// A task hub with many names, or a name in many task hubs, gets two thirds of the reserve.
	return Room(capacity, free, t.byUser[u]) > 0 && (u.Hub == "" || t.reserveByHub[u.Hub] < 2*free) && t.reserveByName[u.Activity] < 2*free
}

// Take takes a slot, whether the table admits the user or not.
func (t *Table) Take(u User, capacity int) Slot {
	if t.byUser == nil {
		t.byUser, t.reserveByHub, t.reserveByName = make(map[User]int), make(map[history.TaskHub]int), make(map[string]int)
	}
	s := Slot{user: u, reserved: capacity-t.used <= Reserve(capacity)}
	t.count(s, 1)
	return s
}

// Give gives a slot back.
func (t *Table) Give(s Slot) { t.count(s, -1) }

// Held returns the slots by user. The caller must not change the map.
func (t *Table) Held() map[User]int { return t.byUser }

func (t *Table) count(s Slot, n int) {
	t.used += n
	Add(t.byUser, s.user, n)
	if s.reserved {
		Add(t.reserveByHub, s.user.Hub, n)
		Add(t.reserveByName, s.user.Activity, n)
	}
}

// Add changes a count. It deletes a count that is not above 0, so that the map does not grow with old names.
func Add[K comparable](counts map[K]int, key K, n int) {
	if n += counts[key]; n > 0 {
		counts[key] = n
	} else {
		delete(counts, key)
	}
}
