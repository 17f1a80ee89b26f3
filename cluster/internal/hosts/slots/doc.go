// Package slots divides the slots of a node or a worker among activities and task hubs.
//
// Nobody can take a slot away from an attempt that hangs, so the last slots must be kept free in advance. An
// eighth of the capacity is a reserve. Any attempt may take one of the other slots. In the reserve, the share of
// each activity, name and task hub shrinks with the number of free slots, so those that hang leave some for the next.
package slots
