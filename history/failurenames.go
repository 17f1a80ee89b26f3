package history

import (
	"regexp"
	"slices"
	"strings"
)

// Nothing in "customer alice has no card" says that "alice" is a name. But among the failures of an activity, a name
// is in fewer texts than the words around it. So a text is compared without its rarest words first, then without the
// next rarest, until enough other texts are the same. Causes can differ in a few words, too. But they are few, and each
// has many failures, while names are many, and each has few.

// anyName stands for the words in which the texts of a group differ.
const anyName = "<name>"

const (
	// fewestNames is how many texts must differ only in some words, before these count as names.
	fewestNames = 3
	// The last words of an error usually are its cause, as in "card declined" and "card expired". They count as a name
	// only in so many texts.
	fewestLastNames = 6
)

var word = regexp.MustCompile(`"[^"]*"|[^\s:,;=/()\[\]]+`)

// shape is the text of a group with [anyName] for some words.
type shape struct {
	text string
	last bool // these are plain words at its end
}

// JoinGroups finds the groups of [Failure.Group] that differ only in names. It takes the size of each group, and returns
// the common text for those that it has joined.
func JoinGroups(sizes map[string]int64) (joined map[string]string) {
	texts := make(map[[2]string]int) // by activity and word
	for group := range sizes {
		message, activity := cutActivity(group)
		for _, w := range slices.Compact(slices.Sorted(slices.Values(word.FindAllString(message, -1)))) {
			texts[[2]string{activity, w}]++
		}
	}
	shapes, members := make(map[string][]shape), make(map[shape][]string)
	for group := range sizes {
		shapes[group] = shapesOf(group, texts)
		for _, s := range shapes[group] {
			members[s] = append(members[s], group)
		}
	}
	enough := func(s shape, groups []string) bool {
		_, joinedBefore := sizes[s.text]
		many := len(groups) >= fewestLastNames || len(groups) >= fewestNames && !s.last
		return joinedBefore || many && !slices.ContainsFunc(groups, func(g string) bool { return sizes[g] > int64(len(groups)+1)/2 })
	}
	common := make(map[shape]bool)
	for s, groups := range members {
		common[s] = enough(s, groups)
	}
	chosen := make(map[shape][]string)
	for group, all := range shapes {
		if i := slices.IndexFunc(all, func(s shape) bool { return common[s] }); i >= 0 {
			chosen[all[i]] = append(chosen[all[i]], group)
		}
	}
	joined = make(map[string]string)
	for s, groups := range chosen {
		if enough(s, groups) { // the others may have found a closer shape
			for _, g := range groups {
				joined[g] = s.text
			}
		}
	}
	return joined
}

// shapesOf returns the shapes of a group, the closest first. Each keeps all status codes, and half of the words.
func shapesOf(group string, texts map[[2]string]int) (all []shape) {
	if strings.Contains(group, anyName) {
		return nil
	}
	message, activity := cutActivity(group)
	words := word.FindAllStringIndex(message, -1)
	counts := make([]int, len(words))
	for i, at := range words {
		counts[i] = texts[[2]string{activity, message[at[0]:at[1]]}]
	}
	for _, most := range slices.Compact(slices.Sorted(slices.Values(counts))) {
		var s shape
		copied, masked, places := 0, 0, 0
		for i, at := range words {
			w, between := message[at[0]:at[1]], message[copied:at[0]]
			if counts[i] > most || strings.ContainsAny(w, "0123456789") {
				continue
			}
			if masked == 0 || between != " " {
				s.text += between + anyName
				places++
			}
			copied, masked, s.last = at[1], masked+1, i == len(words)-1 && !strings.ContainsAny(w, `"'@#`)
		}
		if kept := len(words) - masked; masked > 0 && kept >= max(masked, 2) && (!s.last || places == 1) {
			s.text = withActivity(s.text+message[copied:], activity)
			all = append(all, s)
		}
	}
	return slices.Compact(all)
}
