package contract

import (
	"strings"

	"github.com/reprise-run/reprise/history"
)

// NamedRelease returns the name that runs and attempts record for the program of a node or a Go worker. It is empty for the
// default, which is a hash of the executable in 32 digits.
func NamedRelease(program string) string {
	if program == "" || len(program) == 32 && strings.TrimLeft(program, "0123456789abcdef") == "" {
		return ""
	}
	return history.ReleaseName(program)
}
