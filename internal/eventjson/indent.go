package eventjson

// maxIndented is how many levels [Indent] indents.
const maxIndented = 16

// Indent returns valid JSON with each value on a line of its own, as [encoding/json.Indent] does. But what is
// nested very deeply stays on one line: otherwise, the result would grow with the square of the depth.
func Indent(text []byte) []byte {
	out := make([]byte, 0, 2*len(text))
	depth, opened := 0, false // opened: the last token began an array or an object
	newLine := func(levels int) {
		if depth <= maxIndented {
			out = append(out, '\n')
			for range levels {
				out = append(out, "  "...)
			}
		}
	}
	for i := 0; i < len(text); i++ {
		c := text[i]
		if c == ' ' || c == '\t' || c == '\r' || c == '\n' {
			continue
		}
		switch closes := c == ']' || c == '}'; {
		case closes && !opened:
			newLine(depth - 1)
		case opened && !closes:
			newLine(depth)
		}
		out, opened = append(out, c), false
		switch c {
		case '[', '{':
			depth, opened = depth+1, true
		case ']', '}':
			depth--
		case ',':
			newLine(depth)
		case ':':
			if depth <= maxIndented {
				out = append(out, ' ')
			}
		case '"':
			n := restOfString(text[i+1:])
			out, i = append(out, text[i+1:i+1+n]...), i+n
		}
	}
	return out
}

// restOfString returns the length of a string after its opening quote, with the closing one.
func restOfString(text []byte) int {
	for i := 0; i < len(text); i++ {
		switch text[i] {
		case '\\':
			i++
		case '"':
			return i + 1
		}
	}
	return len(text)
}
