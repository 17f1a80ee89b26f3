package executor

import (
	"crypto/sha256"
	"encoding/hex"
	"io"
	"os"
	"sync"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/history"
)

// Program returns a hash of the executable file; empty if the file cannot be read. Leaders try
// parked instances again with programs that have not tried them yet.
func Program() string { return program() }

// Inputs returns what a host tells the nodes about the types of its code.
func Inputs(r *reprise.Registry) history.Inputs {
	inputs := r.Inputs()
	if len(inputs.Messages) > 0 {
		inputs.Executable = Program()
	}
	return inputs
}

var program = sync.OnceValue(func() string {
	path, err := os.Executable()
	if err != nil {
		return ""
	}
	f, err := os.Open(path)
	if err != nil {
		return ""
	}
	defer f.Close()
	hash := sha256.New()
	if _, err := io.Copy(hash, f); err != nil {
		return ""
	}
	return hex.EncodeToString(hash.Sum(nil)[:16])
})
