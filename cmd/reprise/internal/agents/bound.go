package agents

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
)

const (
	// maxAnswerBytes keeps an answer at a small part of an agent's context.
	maxAnswerBytes = 48 << 10
	// A shortened answer keeps at least so much of each text, and so many fields of each object. Ours have fewer.
	leastTextBytes, leastFields = 2 << 10, 64
)

// bounded returns the JSON of an answer. If that is too large, its long lists and texts lose their ends, and a second text
// says so.
func bounded(answer any) ([]string, error) {
	whole, err := api.Encode(answer)
	if err != nil || len(whole) <= maxAnswerBytes {
		return []string{string(whole)}, err
	}
	var tree any
	d := json.NewDecoder(bytes.NewReader(whole))
	d.UseNumber()
	if err := d.Decode(&tree); err != nil {
		return nil, err
	}
	for items := 512; items > 0; items /= 2 {
		if short, err := api.Encode(shortened(tree, items)); err == nil && len(short) <= maxAnswerBytes {
			return []string{string(short), fmt.Sprintf(`This answer is incomplete: it had %d bytes, so it was cut at each "…". `+
				`Its cursor or next position would skip what was cut. Ask again with a smaller limit, or with a filter.`, len(whole))}, nil
		}
	}
	return nil, api.Errorf(api.CodeTooLarge, "the answer has %d bytes, and cannot be shortened to %d; ask for less", len(whole), maxAnswerBytes)
}

// shortened returns a copy of decoded JSON in which no list has more than so many items, apart from a mark at its end.
func shortened(value any, items int) any {
	switch v := value.(type) {
	case string:
		return history.Shorten(v, leastTextBytes)
	case []any:
		kept := []any{}
		for _, item := range v[:min(len(v), items)] {
			kept = append(kept, shortened(item, items))
		}
		if len(v) > items {
			kept = append(kept, fmt.Sprintf("… %d more", len(v)-items))
		}
		return kept
	case map[string]any:
		kept := map[string]any{}
		for i, name := range slices.Sorted(maps.Keys(v)) {
			if i == max(items, leastFields) {
				kept["…"] = fmt.Sprintf("%d more", len(v)-i)
				break
			}
			kept[name] = shortened(v[name], items)
		}
		return kept
	}
	return value
}
