// Package wholenode lets a test call the methods of a node and of all its rooms on one value.
package wholenode
