package jsonrules

import (
	"encoding/json"
	"reflect"
	"slices"
	"strings"
	"unicode"
)

// Tag is what the tag json of a field says.
type Tag struct {
	Name    string // "" if it gives none
	Options []string
	Skip    bool // it is "-"
	// Embeds is set if the field is a struct whose fields count as those of the struct around it.
	Embeds bool
	// Rest is set if the field gets the members of an object for which its struct has no other field.
	Rest bool
}

// TagOf reads the tag of a field. Like encoding/json, it takes the first word of a malformed name or option.
func TagOf(f reflect.StructField) Tag {
	text := f.Tag.Get("json")
	if text == "-" {
		return Tag{Name: text, Skip: true}
	}
	parts := strings.Split(text, ",")
	tag := Tag{Name: parts[0]}
	if strings.ContainsAny(tag.Name, "\\'\"`") {
		tag.Name = firstWord(tag.Name)
	}
	for _, option := range parts[1:] {
		if !strings.HasPrefix(option, "case:") {
			option = firstWord(option)
		}
		tag.Options = append(tag.Options, option)
	}
	t, asked := f.Type, tag.Has("embed") && f.IsExported()
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	if tag.Name == "" {
		tag.Embeds = t.Kind() == reflect.Struct && (f.Anonymous || asked)
		tag.Rest = asked && (t.Kind() == reflect.Map && t.Key().Kind() == reflect.String || t == reflect.TypeFor[json.RawMessage]())
	}
	return tag
}

// Has reports whether the tag has an option.
func (t Tag) Has(option string) bool { return slices.Contains(t.Options, option) }

// firstWord returns the identifier with which a text begins, or "".
func firstWord(text string) string {
	for i, r := range text {
		if r != '_' && !unicode.IsLetter(r) && (i == 0 || !unicode.IsNumber(r)) {
			return text[:i]
		}
	}
	return text
}
