package settings

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/spf13/pflag"

	"github.com/reprise-run/reprise/internal/parse"
)

// UseParsers makes flags read their values with package parse.
func UseParsers(flags *pflag.FlagSet) {
	flags.VisitAll(func(f *pflag.Flag) {
		plain := plainForm(f)
		if plain == nil {
			return
		}
		parsed := parsedValue{f.Value, plain}
		if list, ok := f.Value.(pflag.SliceValue); ok {
			f.Value = parsedList{parsed, list}
		} else {
			f.Value = parsed
		}
		if f.DefValue == "0s" || f.DefValue == "[]" { // the help hides these only for pflag's own types
			f.DefValue = ""
		}
	})
}

// IsParsed reports whether [UseParsers] rewrites the values of a flag, so that space around them does not count.
func IsParsed(f *pflag.Flag) bool { return plainForm(f) != nil }

// parsedValue hands a value of pflag the plain form of what was typed.
type parsedValue struct {
	pflag.Value
	plain func(typed string) (string, error)
}

type parsedList struct {
	parsedValue
	pflag.SliceValue
}

// Set implements [pflag.Value].
func (v parsedValue) Set(typed string) error {
	text, err := v.plain(typed)
	if err != nil {
		return err
	}
	return v.Value.Set(text)
}

// plainForm returns the function that rewrites a typed value of a flag for pflag. It is nil for free text, and
// for our own types, which call package parse themselves.
func plainForm(f *pflag.Flag) func(string) (string, error) {
	switch f.Value.Type() {
	case "bool":
		return printed(parse.Bool)
	case "int":
		return printed(parse.Int[int])
	case "int64":
		return printed(parse.Int[int64])
	case "duration":
		return printed(parse.Duration)
	case "stringSlice":
		if IsFilter(f) {
			return plainFilter
		}
		return plainList
	case "stringToString":
		return plainPairs
	}
	words := Choices(f)
	if words == nil {
		return nil
	}
	return func(typed string) (string, error) {
		if word, err := parse.Word(typed, words...); err == nil {
			return word, nil
		}
		return typed, nil // the command refuses it, unless it knows more words than its help shows
	}
}

// Choices returns the words of a flag whose help names its value like `json|table`.
func Choices(f *pflag.Flag) []string {
	if name, _ := pflag.UnquoteUsage(f); strings.Contains(name, "|") {
		return strings.Split(name, "|")
	}
	return nil
}

func printed[T any](read func(string) (T, error)) func(string) (string, error) {
	return func(typed string) (string, error) {
		value, err := read(typed)
		return fmt.Sprint(value), err
	}
}

// quotedItem matches an item of a list in double quotes, which may have commas. Two quotes in it stand for one.
var quotedItem = regexp.MustCompile(`(?:^|[,\n])\s*("(?:[^"]|"")*")[ \t\r]*`)

func plainList(typed string) (string, error) {
	var items []string
	from := 0
	for _, at := range quotedItem.FindAllStringSubmatchIndex(typed, -1) {
		if rest := typed[at[1]:]; rest != "" && rest[0] != ',' && rest[0] != '\n' {
			return "", fmt.Errorf("%q has text after a closing quote; put a comma between items", typed)
		}
		items = append(append(items, parse.List(typed[from:at[0]])...), typed[at[2]:at[3]])
		from = at[1]
	}
	items = append(items, parse.List(typed[from:])...)
	if len(items) == 0 && typed != "" { // as a filter, it would select everything
		return "", fmt.Errorf("%q is a list without items", typed)
	}
	return strings.Join(items, ","), nil
}

// plainFilter is like [plainList], but refuses several lines. A stray line must not make a purge delete more.
func plainFilter(typed string) (string, error) {
	if strings.Contains(strings.TrimSpace(typed), "\n") {
		return "", fmt.Errorf("%q has several lines; write it in one line, with commas", typed)
	}
	return plainList(typed)
}

// plainPairs is like [plainList], but the value of a single pair may have commas without quotes.
func plainPairs(typed string) (string, error) {
	if strings.Count(typed, "=") < 2 {
		return strings.TrimSpace(typed), nil
	}
	return plainList(typed)
}

const filterMark = "filter"

// MarkFilters marks flags that make a command see only a part of what there is.
func MarkFilters(flags *pflag.FlagSet, names ...string) {
	for _, name := range names {
		flags.Lookup(name).Annotations = map[string][]string{filterMark: nil}
	}
}

// IsFilter reports whether [MarkFilters] has marked a flag.
func IsFilter(f *pflag.Flag) bool {
	_, is := f.Annotations[filterMark]
	return is
}
