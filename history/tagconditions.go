package history

import (
	"regexp"
	"strconv"
	"strings"
)

// TagCondition is a condition on the value of a tag. An orchestration without the tag never fits.
type TagCondition struct {
	Key      string      `json:"key"`
	Operator TagOperator `json:"operator"`
	// Values has one item, except for [TagIn].
	Values []string `json:"values"`
}

// TagOperator says how a [TagCondition] compares.
type TagOperator string

// The operators. The last four take a decimal number or a time, and only a tag of the same kind fits. A time
// without a zone is in UTC.
const (
	TagIn        TagOperator = "in"
	TagHasPrefix TagOperator = "^="
	TagAtLeast   TagOperator = ">="
	TagAbove     TagOperator = ">"
	TagAtMost    TagOperator = "<="
	TagBelow     TagOperator = "<"
)

var plainWord = regexp.MustCompile(`^[\pL\pN_.:/@+-]+$`)

// String returns the form that the flag --where takes.
func (c TagCondition) String() string {
	words := append([]string{c.Key}, c.Values...)
	for i, word := range words {
		if !plainWord.MatchString(word) {
			words[i] = strconv.Quote(word)
		}
	}
	operator := string(c.Operator)
	if c.Operator == TagIn {
		operator = " in "
	}
	return words[0] + operator + strings.Join(words[1:], ",")
}
