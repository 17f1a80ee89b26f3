// Package door lets other packages of this module use parts of package reprise that have no public name.
//
// Package reprise imports it, and sets its variables. So the types of that package appear here as any.
package door
