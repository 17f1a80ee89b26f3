// Package family finds the sub-orchestrations of an instance, at any depth and in all partitions. It terminates and
// purges such trees, and counts them for previews. For a bulk rewind, it finds the children that their parents rewind.
package family
