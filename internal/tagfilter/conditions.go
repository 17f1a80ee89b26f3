package tagfilter

import (
	"cmp"
	"errors"
	"fmt"
	"math/big"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/parse"
)

// Limits of the conditions of one filter, together.
const (
	maxConditions      = 32
	maxConditionValues = 1000
	maxConditionBytes  = 64 << 10
)

// Matcher returns a function that reports whether tags fit all conditions. The error says why the conditions
// are invalid.
func Matcher(all []history.TagCondition) (func(tags map[string]string) bool, error) {
	values, size := 0, 0
	for _, c := range all {
		values, size = values+len(c.Values), size+len(c.Key)
		for _, v := range c.Values {
			size += len(v)
		}
	}
	if len(all) > maxConditions || values > maxConditionValues || size > maxConditionBytes {
		return nil, fmt.Errorf("the filter has %d conditions on tags, with %d values and %d bytes; at most %d, %d and %d are allowed",
			len(all), values, size, maxConditions, maxConditionValues, maxConditionBytes)
	}
	tests := make([]func(string) bool, len(all))
	for i, c := range all {
		var err error
		if tests[i], err = test(c); err != nil {
			return nil, fmt.Errorf("the condition on the tag %.100q %w", c.Key, err)
		}
	}
	return func(tags map[string]string) bool {
		for i, c := range all {
			if value, ok := tags[c.Key]; !ok || !tests[i](value) {
				return false
			}
		}
		return true
	}, nil
}

// test returns a function that reports whether the value of the tag fits.
func test(c history.TagCondition) (func(string) bool, error) {
	switch {
	case c.Key == "":
		return nil, errors.New("needs the name of a tag")
	case !utf8.ValidString(c.Key + " " + strings.Join(c.Values, " ")):
		return nil, errors.New("is not UTF-8")
	case len(c.Values) == 0:
		return nil, errors.New("has no value")
	case c.Operator != history.TagIn && len(c.Values) > 1:
		return nil, fmt.Errorf("has several values, which only %q takes", history.TagIn)
	}
	switch first := c.Values[0]; c.Operator {
	case history.TagIn:
		return func(value string) bool { return slices.Contains(c.Values, value) }, nil
	case history.TagHasPrefix:
		if first == "" { // perhaps from a variable that is not set
			return nil, errors.New("has an empty prefix, which would select every value")
		}
		return func(value string) bool { return strings.HasPrefix(value, first) }, nil
	case history.TagAtLeast:
		return comparison(first, 1, 0)
	case history.TagAbove:
		return comparison(first, 1)
	case history.TagAtMost:
		return comparison(first, -1, 0)
	case history.TagBelow:
		return comparison(first, -1)
	}
	return nil, fmt.Errorf("has the unknown operator %.20q", c.Operator)
}

// comparison returns a function that compares a value with a bound, and reports whether the result is a wanted one.
func comparison(bound string, wanted ...int) (func(string) bool, error) {
	if limit, ok := exactNumber(bound); ok {
		return func(value string) bool {
			n, ok := exactNumber(value)
			return ok && slices.Contains(wanted, n.Cmp(limit))
		}, nil
	}
	limit, err := parse.Time(bound, time.UTC)
	if err != nil {
		return nil, fmt.Errorf("needs a number such as 99.5, or a time: %w", err)
	}
	return func(value string) bool {
		at, err := parse.Time(value, time.UTC)
		return err == nil && slices.Contains(wanted, at.Compare(limit))
	}, nil
}

var decimalForm = regexp.MustCompile(`^[+-]?[0-9.]+([eE][+-]?[0-9]{1,3})?$`)

// exactNumber reads a decimal number. A float64 could not tell long order numbers apart.
func exactNumber(text string) (*big.Rat, bool) {
	if len(text) > 100 || !decimalForm.MatchString(text) {
		return nil, false
	}
	return new(big.Rat).SetString(text)
}

// A key or a value needs quotes if it could be a mistyped operator or list, or a second condition.
const (
	quotedForm = `"(?:[^"\\]|\\.)*"`
	valueForm  = quotedForm + `|[^\s"'(\[,=<>](?:[^",=<>]*[^\s",=<>])?`
)

var (
	conditionForm = regexp.MustCompile(`^\s*(` + quotedForm + `|[^\s"'=<>^!~*]+)(?:\s+(?i:in)\s|\s*(\^=|>=|<=|>|<|=))` +
		`\s*((?:` + valueForm + `)(?:\s*,\s*(?:` + valueForm + `))*)\s*$`)
	oneValue = regexp.MustCompile(valueForm)
)

// ParseTags reads tags of the form "key=value", all of which a run must have. Without texts, the map is nil.
func ParseTags(texts ...string) (tags map[string]string, _ error) {
	for _, text := range texts {
		key, value, ok := strings.Cut(text, "=")
		if !ok || key == "" {
			return nil, fmt.Errorf("%.100q: want key=value", text)
		}
		if other, ok := tags[key]; ok && other != value {
			return nil, fmt.Errorf("%.100q has two values, which no run can have; for either of them, write the condition '%s'",
				key, history.TagCondition{Key: key, Operator: history.TagIn, Values: []string{other, value}})
		}
		if tags == nil {
			tags = map[string]string{}
		}
		tags[key] = value
	}
	return tags, nil
}

// Parse reads conditions such as "region in eu,us", "region=eu", "sku^=AB-", "total>=99.5" and
// "due<2027-01-31". Keys and values may be in double quotes, with the escapes of Go.
func Parse(texts ...string) (all []history.TagCondition, err error) {
	for _, text := range texts {
		m := conditionForm.FindStringSubmatch(text)
		if m == nil || !utf8.ValidString(text) {
			return nil, fmt.Errorf("%.100q is no condition on a tag; write one such as 'region in eu,us', 'sku^=AB-' or 'total>=100', and put odd or empty values in double quotes", text)
		}
		words := append([]string{m[1]}, oneValue.FindAllString(m[3], -1)...)
		for i, word := range words {
			if word[0] != '"' {
				if !strings.ContainsAny(m[2], "<>") && len(strings.Fields(word)) > 1 { // as in "a=1 or 2"; only a time has spaces
					return nil, fmt.Errorf("%.100q has a space in a value; put that value in double quotes, or give each condition by itself", text)
				}
				continue
			}
			if words[i], err = strconv.Unquote(word); err != nil {
				return nil, fmt.Errorf(`%.100q has a bad escape; write a backslash in quotes as \\`, text)
			}
		}
		c := history.TagCondition{Key: words[0], Operator: cmp.Or(history.TagOperator(m[2]), history.TagIn), Values: words[1:]}
		if c.Operator == "=" && len(c.Values) == 1 {
			c.Operator = history.TagIn
		}
		all = append(all, c)
	}
	if _, err := Matcher(all); err != nil {
		return nil, err
	}
	return all, nil
}
