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

// The size of the generated text.
const (
	textFiles      = 5 * samples.Batches
	textFileWords  = 4000
	textVocabulary = 20000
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

// generateText writes files of invented words to a new directory below parent, and returns its
// absolute path. The text is always the same. As in a language, a few words are frequent.
func generateText(parent string) (string, error) {
	dir, err := filepath.Abs(filepath.Join(parent, "text"))
	if err != nil {
		return "", err
	}
	if err := os.Mkdir(dir, 0o700); err != nil {
		return "", err
	}
	ranks := rand.NewZipf(rand.New(rand.NewPCG(1, 2)), 1.1, 2, textVocabulary)
	for file := range textFiles {
		var text []byte
		for range textFileWords {
			text = append(appendWord(text, ranks.Uint64()), '\n')
		}
		if err := os.WriteFile(filepath.Join(dir, fmt.Sprintf("%03d.txt", file)), text, 0o600); err != nil {
			return "", err
		}
	}
	return dir, nil
}

// appendWord spells a number, with a syllable for each digit.
func appendWord(text []byte, number uint64) []byte {
	syllables := [...]string{"do", "re", "mi", "fa", "so", "la", "ti"}
	const base = uint64(len(syllables))
	if number >= base {
		text = appendWord(text, number/base)
	}
	return append(text, syllables[number%base]...)
}
