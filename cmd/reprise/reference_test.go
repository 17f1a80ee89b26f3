package main

import (
	"flag"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/internal/settings"
)

var rewriteReference = flag.Bool("rewrite-reference", false, "write the references of commands and settings in docs/reference")

const howToRewrite = "go test ./cmd/reprise -run TestReference -rewrite-reference"

// TestReference compares the generated pages of the manual with the code.
func TestReference(t *testing.T) {
	for page, want := range map[string]string{
		"docs/reference/commands.md": commandsPage(t),
		"docs/reference/settings.md": settingsPage(serverFlags(t)),
	} {
		want += "\n<!-- Generated; do not edit. Run: " + howToRewrite + " -->\n"
		if *rewriteReference {
			if err := os.WriteFile("../../"+page, []byte(want), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		if got := strings.ReplaceAll(textOf(t, "../../"+page), "\r\n", "\n"); got != want {
			t.Errorf("%s differs from the code; run: %s", page, howToRewrite)
		}
	}
}

// backticks lets raw strings have code spans.
var backticks = strings.NewReplacer("´", "`")

const settingsIntro = `# Settings of a node

Give [´reprise server´](commands.md#reprise-server) a setting as a flag, as an environment variable, or as a key in the YAML file that ´--config´ names. A flag overrides the variable, which overrides the file. Only ´name´ and ´data-dir´ are required.

´´´yaml
name: n1
data-dir: /var/lib/reprise
join: ["127.0.0.1:4013", "127.0.0.1:4023"]
´´´

See how to write [durations, sizes, lists and paths](formats.md), and how an [embedded node](../develop/embedding.md) gets its settings.

| Flag | Variable | YAML key | Default | Meaning |
|---|---|---|---|---|
`

func settingsPage(flags *pflag.FlagSet) string {
	page := backticks.Replace(settingsIntro)
	for _, f := range describeFlags(flags) {
		key := "`" + f.name + "`"
		if f.name == "config" { // a file cannot name another one
			key = ""
		}
		page += tableRow(f.syntax, "`"+settings.VariableName(f.name)+"`", key, f.byDefault, f.meaning)
	}
	return page
}

const commandsIntro = `# Commands

This page has the text of ´reprise help COMMAND´ for each command. The [client flags](#client-flags), [filters](#filters) and [exit codes](#exit-codes) are listed once. See also how to write [values, files and paths](formats.md).
`

// commonFlags are flags that many commands have.
type commonFlags struct {
	title, intro string
	flags        []flagText
}

func commandsPage(t *testing.T) string {
	root := rootCommand(&cli.Program{})
	list, _, err := root.Find([]string{"list"})
	if err != nil {
		t.Fatal(err)
	}
	var caller cobra.Command
	new(cli.Target).Flags(&caller)
	cli.UseParsers(&caller)
	common := []commonFlags{
		{"Client flags", "Commands that call a cluster take these flags. Each has an environment variable, such as `REPRISE_TASK_HUB` for `--task-hub`.", describeFlags(caller.Flags())},
		{"Filters", "These flags select orchestrations.", slices.DeleteFunc(describeFlags(list.Flags()), func(f flagText) bool {
			return !settings.IsFilter(list.Flag(f.name))
		})},
	}

	page := backticks.Replace(commandsIntro)
	for _, group := range append(root.Groups(), &cobra.Group{Title: "Other"}) {
		page += commandTable(strings.TrimSuffix(group.Title, ":"), root, group.ID)
	}
	for _, c := range common {
		page += "\n## " + c.title + "\n\n" + c.intro + "\n" + flagTable(c.flags)
	}
	page += "\n## Exit codes\n\n| Code | Meaning |\n|---|---|\n"
	for _, m := range regexp.MustCompile(`(?m)^ +(\d+) +(.*)$`).FindAllStringSubmatch(exitCodes, -1) {
		page += tableRow(m[1], markdown(m[2]))
	}
	for _, cmd := range root.Commands() {
		page += commandSection(cmd, "##", common)
	}
	return page
}

func commandTable(title string, parent *cobra.Command, group string) string {
	table := "\n| " + title + " | Purpose |\n|---|---|\n"
	for _, cmd := range parent.Commands() {
		if cmd.GroupID == group {
			table += tableRow(linkTo("`"+cmd.Name()+"`", cmd.CommandPath()), markdown(cmd.Short))
		}
	}
	return table
}

// commandSection describes a command, and those below it.
func commandSection(cmd *cobra.Command, level string, common []commonFlags) string {
	text := "\n" + level + " " + cmd.CommandPath() + "\n" + fenced(cmd.UseLine())
	help := cmd.Long
	if help == "" {
		help = cmd.Short + "."
	}
	for paragraph := range strings.SplitSeq(strings.TrimSpace(help), "\n\n") {
		if strings.Contains(paragraph, "  ") { // it has columns, or is indented
			text += fenced(paragraph)
		} else {
			text += "\n" + markdown(strings.ReplaceAll(paragraph, "\n", " ")) + "\n"
		}
	}
	if cmd.HasExample() {
		text += fenced(cmd.Example)
	}
	text += flagsOfCommand(cmd, common)
	if cmd.HasSubCommands() {
		text += commandTable("Subcommand", cmd, "")
	}
	for _, below := range cmd.Commands() {
		text += commandSection(below, level+"#", common)
	}
	return text
}

// flagsOfCommand links to each common set that the command has in full. A flag that differs from the common one
// keeps its row.
func flagsOfCommand(cmd *cobra.Command, common []commonFlags) string {
	if cmd.CommandPath() == "reprise server" {
		return "\nIts flags are the [settings of a node](settings.md).\n"
	}
	own := describeFlags(cmd.Flags())
	var links []string
	for _, c := range common {
		if !slices.ContainsFunc(c.flags, func(f flagText) bool { return cmd.Flag(f.name) == nil }) {
			own = slices.DeleteFunc(own, func(f flagText) bool { return slices.Contains(c.flags, f) })
			links = append(links, linkTo(strings.ToLower(c.title), c.title))
		}
	}
	if len(links) == 0 {
		return flagTable(own)
	}
	return flagTable(own) + "\nIt takes the " + strings.Join(links, " and the ") + ".\n"
}

// flagText describes a flag. All but the name is Markdown.
type flagText struct{ name, syntax, byDefault, meaning string }

// statedDefault matches a default that only the help of a flag knows.
var statedDefault = regexp.MustCompile(` \(default:? ([^()]+)\)$`)

func describeFlags(flags *pflag.FlagSet) (all []flagText) {
	flags.VisitAll(func(f *pflag.Flag) {
		if f.Hidden {
			return
		}
		kind, meaning := pflag.UnquoteUsage(f)
		syntax := strings.TrimSpace("--" + f.Name + " " + kind)
		if f.Shorthand != "" {
			syntax = "-" + f.Shorthand + ", " + syntax
		}
		byDefault := strings.Trim(f.DefValue, "[]")
		switch stated := statedDefault.FindStringSubmatch(meaning); {
		case stated != nil:
			byDefault, meaning = markdown(stated[1]), strings.TrimSuffix(meaning, stated[0])
		case byDefault != "":
			byDefault = "`" + byDefault + "`"
		case f.Value.Type() == "duration": // settings.UseParsers has removed it
			byDefault = "`0`"
		}
		all = append(all, flagText{f.Name, "`" + syntax + "`", byDefault, markdown(meaning)})
	})
	return all
}

func flagTable(flags []flagText) string {
	if len(flags) == 0 {
		return ""
	}
	table := "\n| Flag | Default | Meaning |\n|---|---|---|\n"
	for _, f := range flags {
		if f.byDefault == "`0`" || f.byDefault == "`false`" { // as in the help: --expect 0 differs from no --expect
			f.byDefault = ""
		}
		table += tableRow(f.syntax, f.byDefault, f.meaning)
	}
	return table
}

func tableRow(cells ...string) string {
	row := "|"
	for _, cell := range cells {
		row += " " + strings.NewReplacer("|", `\|`, "\n", " ").Replace(cell) + " |"
	}
	return row + "\n"
}

func linkTo(text, heading string) string {
	return fmt.Sprintf("[%s](#%s)", text, strings.ToLower(strings.ReplaceAll(heading, " ", "-")))
}

func fenced(text string) string { return "\n```text\n" + text + "\n```\n" }

// markup matches a quoted command, a flag, a page of the manual, or a character that Markdown would act on.
var markup = regexp.MustCompile(`"reprise [^"]+"|--[a-z][a-z0-9=-]*|\bdocs/[\w/-]+\.md|[\\*<\[~$` + "`]")

// markdown converts a sentence of the help.
func markdown(text string) string {
	return markup.ReplaceAllStringFunc(text, func(found string) string {
		if page, ok := strings.CutPrefix(found, "docs/"); ok {
			return "[" + found + "](../" + page + ")"
		}
		if len(found) == 1 {
			return `\` + found
		}
		return "`" + strings.Trim(found, `"`) + "`"
	})
}
