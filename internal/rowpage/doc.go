// Package rowpage is the form in which the rows of a partition leave a node for a backup, and come
// back. Rows are sorted by key and cut into pages. The keys decide where a page ends, so a change
// of some rows changes only the pages with these rows, and a backup copies only those.
// The rows of an increment are changes; see [Change].
package rowpage
