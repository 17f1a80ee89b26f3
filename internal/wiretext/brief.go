package wiretext

import "strings"

// Brief returns the text of an error for a caller. An error may quote an oversized name from the request, and gRPC
// clients drop a status of more than 16 KiB. So a longer text keeps only its beginning, which says what was done, and
// its end, which has the cause.
func Brief(text string) string {
	const limit, head, tail = 16 << 10, 100, 400
	if len(text) <= limit {
		return text
	}
	return strings.ToValidUTF8(text[:head]+"…"+text[len(text)-tail:], "")
}
