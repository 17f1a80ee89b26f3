package cli

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/reprise-run/reprise/internal/parse"
)

// twoWords matches a value that a shell splits unless it is in quotes: a date with a time, or a list.
var twoWords = regexp.MustCompile(`^\d{4}-\d\d-\d\d \d\d?:\d\d|, `)

// SplitValue returns how to write a flag whose value, or the end of it, has become an argument; or "".
func SplitValue(flags *pflag.FlagSet, words []string) string {
	for i, word := range words {
		name, isFlag := strings.CutPrefix(word, "--")
		f, after := flags.Lookup(name), words[i+1:]
		switch {
		case !isFlag || f == nil || len(after) == 0:
		case f.Value.Type() == "bool":
			if _, err := parse.Bool(after[0]); err == nil && slices.Contains(flags.Args(), after[0]) {
				return word + "=" + after[0]
			}
		case len(after) > 1 && slices.Contains(flags.Args(), after[1]):
			if value := after[0] + " " + after[1]; twoWords.MatchString(value) {
				return fmt.Sprintf("%s %q", word, value)
			}
		}
	}
	return ""
}

// IsUnitOf reports whether an argument must be the unit of a size, as in --stored-bytes 10 GB: it is one, and the
// size alone is too small for any use.
func IsUnitOf(bytes int64, arg string) bool {
	_, err := parse.Size("1 " + arg)
	return err == nil && bytes > 0 && bytes <= 1024
}
