package shell

import (
	"fmt"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// plain are the characters that mean nothing special to a shell.
const plain = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_.,/:@="

// Quote returns a word so that a shell passes it on unchanged. The result has only printable characters.
func Quote(word string) string {
	switch {
	case word != "" && word[0] != '=' && strings.Trim(word, plain) == "": // zsh expands =name
		return word
	case !strings.ContainsFunc(word, unprintable):
		return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
	}
	quoted := []byte("$'")
	for word != "" {
		r, size := utf8.DecodeRuneInString(word)
		switch {
		case unprintable(r):
			for _, b := range []byte(word[:size]) {
				quoted = fmt.Appendf(quoted, `\%03o`, b)
			}
		case r == '\'' || r == '\\':
			quoted = append(quoted, '\\', byte(r))
		default:
			quoted = append(quoted, word[:size]...)
		}
		word = word[size:]
	}
	return string(quoted) + "'"
}

// unprintable reports whether a character may not survive being printed and copied.
func unprintable(r rune) bool { return r == utf8.RuneError || !unicode.IsGraphic(r) }

// Join returns a command line with the given words.
func Join(words []string) string {
	quoted := make([]string, len(words))
	for i, word := range words {
		quoted[i] = Quote(word)
	}
	return strings.Join(quoted, " ")
}

// Command returns a command line that begins with name, such as "reprise status". No argument can act as a flag.
func Command(name string, args []string, flags ...string) string {
	if slices.ContainsFunc(args, func(arg string) bool { return strings.HasPrefix(arg, "-") }) {
		return Join(slices.Concat(strings.Fields(name), flags, []string{"--"}, args))
	}
	return Join(slices.Concat(strings.Fields(name), args, flags))
}
