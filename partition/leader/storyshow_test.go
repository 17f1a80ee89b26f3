package leader

import (
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"
	"unicode"

	"github.com/cockroachdb/datadriven"
	"github.com/cockroachdb/pebble/v2"

	"github.com/reprise-run/reprise/partition"
	"github.com/reprise-run/reprise/partition/leader/internal/state"
)

// shown says what a command prints of the log's entries.
type shown struct {
	entries bool // their numbers, when they are proposed and when they are applied
	rows    bool
	tables  []string // only rows of these tables; empty: of all

	noEpisodes bool
}

// show takes the arguments that say what to print from a command.
func (s *story) show(d *datadriven.TestData) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.shown = shown{}
	if d == nil {
		return
	}
	d.CmdArgs = slices.DeleteFunc(d.CmdArgs, func(a datadriven.CmdArg) bool {
		switch a.Key {
		case "entries":
			s.shown.entries = true
		case "no-episodes":
			s.shown.noEpisodes = true
		case "rows":
			s.shown.rows, s.shown.tables = true, a.Vals
			s.shown.entries = s.shown.entries || len(a.Vals) == 0
		default:
			return false
		}
		return true
	})
}

func (s *story) proposing(epoch, index uint64, batch []byte) {
	s.mu.Lock()
	show := s.shown
	s.mu.Unlock()
	if show.entries {
		s.note("entry %d.%d", epoch, index)
	}
	if show.rows {
		for _, row := range describeBatch(batch, show.tables) {
			s.note("  %s", indent(row))
		}
	}
}

func (s *story) applying(epoch, index uint64) {
	s.mu.Lock()
	show := s.shown
	s.mu.Unlock()
	if show.entries {
		s.note("applied %d.%d", epoch, index)
	}
}

// everywhere are the tables that a story shows only if it names them, because every orchestration
// writes them.
var everywhere = []partition.Table{partition.TableListed, partition.TableWaits, partition.TableEnded, partition.TableTallies, partition.TableIndex}

// isShown reports whether a story that names some tables, or none, shows the rows of a table. The row
// of the partition itself is never shown, because every entry writes it.
func isShown(table partition.Table, tables []string) bool {
	if len(tables) == 0 || table == partition.TableMeta {
		return table != partition.TableMeta && !slices.Contains(everywhere, table)
	}
	return slices.Contains(tables, table.String())
}

// describeBatch returns what a batch writes to some tables, or to all that [isShown] if none is given.
func describeBatch(repr []byte, tables []string) (rows []string) {
	var b pebble.Batch
	if err := b.SetRepr(repr); err != nil {
		return []string{err.Error()}
	}
	for r := b.Reader(); ; {
		kind, key, value, ok, err := r.Next()
		if err != nil || !ok {
			return rows
		}
		if !isShown(partition.Table(key[4]), tables) {
			continue
		}
		switch kind {
		case pebble.InternalKeyKindSet:
			rows = append(rows, "+ "+partition.Describe(key, value))
		case pebble.InternalKeyKindDelete:
			rows = append(rows, "- "+partition.Describe(key, nil))
		default:
			rows = append(rows, fmt.Sprintf("- %q to %q", key, value))
		}
	}
}

func indent(s string) string { return strings.ReplaceAll(s, "\n", "\n  ") }

// state prints the rows of some tables, or of all that [isShown] if none is given.
func (s *story) state(t *testing.T, args []datadriven.CmdArg) string {
	tables := make([]string, len(args))
	for i, a := range args {
		tables[i] = a.Key
	}
	var out strings.Builder
	end := append([]byte{0, 0, 0, 8}, 0)
	err := state.Applied{Reader: s.db}.Scan([]byte{0, 0, 0, 7}, end, func(key, value []byte) bool {
		if isShown(partition.Table(key[4]), tables) {
			fmt.Fprintln(&out, partition.Describe(key, value))
		}
		return true
	})
	if err != nil {
		t.Fatal(err)
	}
	if out.Len() == 0 {
		return "nothing\n"
	}
	return out.String()
}

// check returns the invariants that the stored state violates, one a line.
func (s *story) check(t *testing.T) string {
	violations, err := partition.Check(state.Applied{Reader: s.db}, 7)
	if err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	for _, v := range violations {
		fmt.Fprintln(&out, v)
	}
	return out.String()
}

// stats prints the named fields of the leader's statistics.
func (s *story) stats(t *testing.T, d *datadriven.TestData) string {
	all := reflect.ValueOf(s.leader.Stats())
	var out []string
	for _, a := range d.CmdArgs {
		field := all.FieldByName(a.Key)
		if !field.IsValid() {
			d.Fatalf(t, "there is no statistic %q", a.Key)
		}
		out = append(out, fmt.Sprintf("%s=%v", a.Key, field))
	}
	return strings.Join(out, " ") + "\n"
}

// printable escapes control characters, which would make the story a binary file for grep.
func printable(text string) string {
	var out strings.Builder
	for _, r := range text {
		if r == '\n' || unicode.IsPrint(r) {
			out.WriteRune(r)
		} else {
			out.WriteString(strings.Trim(strconv.QuoteRune(r), "'"))
		}
	}
	return out.String()
}
