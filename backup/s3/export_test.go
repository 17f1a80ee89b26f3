//go:build long

package s3

// OpenWith is [Open] with another network.
var OpenWith = open
