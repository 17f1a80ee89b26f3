package parse

import (
	"strings"
	"unicode"

	utf "golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// Release reads the name of a release as it comes from an embedded file, a variable or a clipboard. It drops spaces and
// quotes around the name, and invisible characters. Spaces and line breaks within it become one space.
func Release(text string) string {
	if name := strings.TrimSpace(text); !strings.ContainsFunc(name, func(c rune) bool { return c <= '\'' || c > '~' }) {
		return name // the usual case, for each turn and attempt
	}
	text, _, _ = transform.String(utf.BOMOverride(transform.Nop), text) // PowerShell writes UTF-16; this cannot fail
	text = strings.Map(func(c rune) rune {
		if !unicode.IsSpace(c) && unicode.In(c, unicode.Cc, unicode.Cf) {
			return -1
		}
		return c
	}, strings.ToValidUTF8(text, "?"))
	return strings.Trim(strings.Join(strings.Fields(text), " "), ` "'“”‘’`)
}
