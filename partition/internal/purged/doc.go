// Package purged notes, for each purged instance, when the newest request was first sent whose answer the purge has
// deleted. The leader refuses requests to that instance that are as old, and no others.
//
// The keys of the rows have two forms, and each value is a time:
//
//	minute, slot, hash  an instance. The row is deleted with the answers of that minute
//	0xffffffff, slot    the latest time in the rows of the slot's instances
//
// A key has a hash and not the ID, because a purge must leave no ID. Two instances with the same hash refuse each
// other's old requests, which is safe.
package purged
