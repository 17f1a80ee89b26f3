package parse

import (
	"encoding/binary"
	"strings"
	"unicode"
	"unicode/utf16"
)

// Release reads the name of a release as it comes from an embedded file, a variable or a clipboard. It drops spaces and
// quotes around the name, and invisible characters. Spaces and line breaks within it become one space.
func Release(text string) string {
	if name := strings.TrimSpace(text); !strings.ContainsFunc(name, func(c rune) bool { return c <= '\'' || c > '~' }) {
		return name // the usual case, for each turn and attempt
	}
	text = strings.Map(func(c rune) rune {
		if !unicode.IsSpace(c) && unicode.In(c, unicode.Cc, unicode.Cf) {
			return -1
		}
		return c
	}, strings.ToValidUTF8(fromUTF16(text), "?"))
	return strings.Trim(strings.Join(strings.Fields(text), " "), ` "'“”‘’`)
}

// fromUTF16 decodes a text that has the mark of UTF-16, as Windows PowerShell writes it.
func fromUTF16(text string) string {
	var order binary.ByteOrder = binary.LittleEndian
	if strings.HasPrefix(text, "\xfe\xff") {
		order = binary.BigEndian
	} else if !strings.HasPrefix(text, "\xff\xfe") {
		return text
	}
	var units []uint16
	for rest := []byte(text); len(rest) >= 2; rest = rest[2:] {
		units = append(units, order.Uint16(rest))
	}
	return string(utf16.Decode(units))
}
