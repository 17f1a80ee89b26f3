package nodes

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/reprise-run/reprise/cmd/reprise/internal/samples"
)

// The size and the words of the generated text.
const (
	textFiles      = 5 * samples.Batches
	textFileWords  = 4000
	textVocabulary = "order payment customer invoice parcel refund address receipt discount warehouse delivery reminder"
)

// goSources returns the directory with the sources of Go's standard library; empty if this machine
// does not have them.
func goSources(ctx context.Context) string {
	root := os.Getenv("GOROOT")
	if out, err := exec.CommandContext(ctx, "go", "env", "GOROOT").Output(); err == nil {
		root = strings.TrimSpace(string(out))
	}
	dir := filepath.Join(root, "src")
	if _, err := os.Stat(dir); err != nil || !filepath.IsAbs(dir) {
		return ""
	}
	return dir
}

// generateText writes files of random words to a new directory below parent, and returns its
// absolute path. The text is always the same. As in a language, a few words are frequent.
func generateText(parent string) (string, error) {
	dir, err := filepath.Abs(filepath.Join(parent, "text"))
	if err != nil {
		return "", err
	}
	if err := os.Mkdir(dir, 0o700); err != nil {
		return "", err
	}
	words := strings.Fields(textVocabulary)
	ranks := rand.NewZipf(rand.New(rand.NewPCG(1, 2)), 1.1, 2, uint64(len(words)-1))
	for file := range textFiles {
		var text []byte
		for range textFileWords {
			text = fmt.Appendln(text, words[ranks.Uint64()])
		}
		if err := os.WriteFile(filepath.Join(dir, fmt.Sprintf("%03d.txt", file)), text, 0o600); err != nil {
			return "", err
		}
	}
	return dir, nil
}
