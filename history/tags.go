package history

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"unicode/utf8"

	"github.com/reprise-run/reprise/internal/pack"
)

// MaxTagsBytes bounds the tags of an instance, all names and values together.
const MaxTagsBytes = 16 << 10

// ValidateTags reports why an instance cannot have these tags.
func ValidateTags(tags map[string]string) error {
	size := 0
	for name, value := range tags {
		switch {
		case name == "":
			return errors.New("a tag has no name")
		case !utf8.ValidString(name):
			return fmt.Errorf("the tag's name %q is not UTF-8", name)
		case !utf8.ValidString(value):
			return fmt.Errorf("the value of tag %q is not UTF-8", name)
		}
		size += len(name) + len(value)
	}
	if size > MaxTagsBytes {
		return fmt.Errorf("the instance would have tags of %d bytes; at most %d are allowed", size, MaxTagsBytes)
	}
	return nil
}

// MaxMessageTagsBytes bounds the tags of an event or an update.
const MaxMessageTagsBytes = 1 << 10

// ValidateMessageTags reports why an event or an update cannot have these tags.
func ValidateMessageTags(tags map[string]string) error {
	if size := TagBytes(tags); size > MaxMessageTagsBytes {
		return fmt.Errorf("the message would have tags of %d bytes; at most %d are allowed", size, MaxMessageTagsBytes)
	}
	return ValidateTags(tags)
}

// TagBytes returns how many bytes the names and values of tags have.
func TagBytes(tags map[string]string) int {
	n := 0
	for k, v := range tags {
		n += len(k) + len(v)
	}
	return n
}

// tagsField writes or reads tags as an array of names and values, sorted by name.
func tagsField(c *pack.Codec, v *map[string]string) {
	switch {
	case !c.Next():
	case c.W != nil:
		writeTags(c.W, *v)
	default:
		*v = readTags(c.R)
	}
}

// changedTagsField is like tagsField, but keeps the difference between nil and empty.
func changedTagsField(c *pack.Codec, v *map[string]string) {
	switch {
	case !c.Next():
	case c.W != nil && *v == nil:
		c.W.Nil()
	case c.W != nil:
		writeTags(c.W, *v)
	case !c.R.IsNil():
		if *v = readTags(c.R); *v == nil {
			*v = map[string]string{}
		}
	}
}

func writeTags(w *pack.Writer, tags map[string]string) {
	w.Array(2 * len(tags))
	if len(tags) == 0 {
		return // most events
	}
	for _, k := range slices.Sorted(maps.Keys(tags)) {
		w.String(k)
		w.String(tags[k])
	}
}

func readTags(r *pack.Reader) map[string]string {
	n := r.Array()
	if n == 0 {
		return nil
	}
	if n%2 != 0 {
		r.Fail("a tag has no value")
		return nil
	}
	tags := make(map[string]string)
	for range n / 2 {
		k := r.String()
		tags[k] = r.String()
	}
	return tags
}
