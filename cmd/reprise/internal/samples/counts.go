package samples

import (
	"bufio"
	"bytes"
	"cmp"
	"compress/flate"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"
	"unicode"
)

// Counts has the number of occurrences of each word.
type Counts map[string]int64

// Add counts the words of a text that have at least minLetters.
func (c Counts) Add(text io.Reader, minLetters int) error {
	in := bufio.NewReader(text)
	word := make([]rune, 0, 64)
	for {
		r, _, err := in.ReadRune()
		if err == nil && unicode.IsLetter(r) {
			word = append(word, unicode.ToLower(r))
			continue
		}
		if len(word) >= max(minLetters, 1) {
			c[string(word)]++
		}
		word = word[:0]
		switch err {
		case nil:
		case io.EOF:
			return nil
		default:
			return err
		}
	}
}

// Output returns the totals with the most frequent words.
func (c Counts) Output(files, top int) WordCountOutput {
	all := make([]WordTotal, 0, len(c))
	out := WordCountOutput{Files: files}
	for word, n := range c {
		all = append(all, WordTotal{word, n})
		out.Words += n
	}
	slices.SortFunc(all, func(a, b WordTotal) int {
		return cmp.Or(cmp.Compare(b.Count, a.Count), cmp.Compare(a.Word, b.Word))
	})
	out.Top = slices.Clip(all[:min(top, len(all))])
	return out
}

// Packed is a compressed form of [Counts]. For some megabytes of source code, it has about
// 100 KiB.
type Packed []byte

// Pack returns the compressed form.
func (c Counts) Pack() Packed {
	var packed bytes.Buffer
	z, _ := flate.NewWriter(&packed, flate.DefaultCompression) // fails for a bad level only
	for _, word := range slices.Sorted(maps.Keys(c)) {
		fmt.Fprintf(z, "%s %d\n", word, c[word]) // a bytes.Buffer takes everything
	}
	_ = z.Close() // likewise
	return packed.Bytes()
}

// AddPacked adds compressed counts.
func (c Counts) AddPacked(p Packed) error {
	lines := bufio.NewReader(flate.NewReader(bytes.NewReader(p)))
	for {
		line, err := lines.ReadString('\n')
		if err == io.EOF && line == "" {
			return nil
		}
		if err != nil {
			return fmt.Errorf("unpack counts: %w", err)
		}
		word, number, _ := strings.Cut(strings.TrimSuffix(line, "\n"), " ")
		n, err := strconv.ParseInt(number, 10, 64)
		if err != nil {
			return fmt.Errorf("unpack counts: %w", err)
		}
		c[word] += n
	}
}
