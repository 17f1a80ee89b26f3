//go:build !(amd64 || arm64) || !gc || purego

package goroutine

import (
	"bytes"
	"runtime"
)

// Current returns the ID of the calling goroutine.
func Current() (id ID) {
	var buf [40]byte
	text := bytes.TrimPrefix(buf[:runtime.Stack(buf[:], false)], []byte("goroutine "))
	digits, _, _ := bytes.Cut(text, []byte(" "))
	for _, digit := range digits {
		id = 10*id + ID(digit-'0')
	}
	return id
}
