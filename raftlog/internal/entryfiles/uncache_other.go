//go:build !linux

package entryfiles

import "github.com/cockroachdb/pebble/v2/vfs"

// Uncache does nothing here.
func Uncache(vfs.File, int64) {}
