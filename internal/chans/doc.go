// Package chans has the small selects that many loops need.
package chans
