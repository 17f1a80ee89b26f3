package settings

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"github.com/spf13/pflag"
	"go.yaml.in/yaml/v3"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/userfile"
	"github.com/reprise-run/reprise/internal/yamlfile"
)

// FromFile sets the flags that are not set yet from a YAML file. Its keys are the names of
// flags; any other key is an error.
func FromFile(flags *pflag.FlagSet, name string) error {
	text, err := userfile.ReadFile(name, userfile.MaxSettingsBytes)
	if err != nil {
		return Errorf("read the configuration: %w", err)
	}
	return fromYAML(flags, name, text)
}

func fromYAML(flags *pflag.FlagSet, name string, text []byte) error {
	root, err := yamlfile.Parse(text)
	if err != nil {
		return Errorf("configuration %s: %v", name, err)
	}
	if root.Kind != yaml.MappingNode {
		return Errorf(`configuration %s, line %d: want settings such as "name: n1", with a space after the colon`, name, root.Line)
	}
	var errs []error
	for pair := range slices.Chunk(root.Content, 2) {
		key, value := pair[0], pair[1]
		switch f := flags.Lookup(key.Value); {
		case f == nil || !isSetting(f):
			errs = append(errs, Errorf("configuration %s, line %d: unknown setting %q; %s", name, key.Line, key.Value, similarSetting(flags, key.Value)))
		case !f.Changed:
			if err := applySetting(flags, f, value); err != nil {
				errs = append(errs, Errorf("configuration %s, line %d: %s: %v", name, key.Line, key.Value, err))
			}
		}
	}
	return errors.Join(errs...)
}

func isSetting(f *pflag.Flag) bool { return !f.Hidden && f.Name != "config" && f.Name != "help" }

// similarSetting returns advice for an unknown key, such as data_dir, dataDir or labels.
func similarSetting(flags *pflag.FlagSet, key string) string {
	bare := func(name string) string {
		return strings.TrimSuffix(strings.NewReplacer("-", "", "_", "", " ", "").Replace(strings.ToLower(name)), "s")
	}
	advice := `remove it, or correct its name; "reprise help server" lists all`
	flags.VisitAll(func(f *pflag.Flag) {
		if isSetting(f) && bare(f.Name) == bare(key) {
			advice = fmt.Sprintf("write %q", f.Name)
		}
	})
	return advice
}

// applySetting gives a flag the value of its key. A list is like a flag that is repeated.
func applySetting(flags *pflag.FlagSet, f *pflag.Flag, value *yaml.Node) error {
	items := []*yaml.Node{value}
	if value.Kind == yaml.SequenceNode {
		items = value.Content
	}
	if len(items) > 1 && !takesList(f) {
		return errors.New("want one value, not a list")
	}
	for _, item := range items {
		texts, err := settingTexts(f, item)
		if err != nil {
			return err
		}
		for _, text := range texts {
			if err := flags.Set(f.Name, text); err != nil {
				return err
			}
		}
	}
	return nil
}

func takesList(f *pflag.Flag) bool {
	_, isSlice := f.Value.(pflag.SliceValue)
	return isSlice || f.Name == "label"
}

// settingTexts returns what a value, or an item of a list, would be on the command line.
func settingTexts(f *pflag.Flag, n *yaml.Node) ([]string, error) {
	switch {
	case n.Kind == yaml.MappingNode && f.Name == "label":
		return labelTexts(n)
	case n.Kind != yaml.ScalarNode && takesList(f):
		return nil, errors.New("want a plain value, or a list of plain values")
	case n.Kind != yaml.ScalarNode:
		return nil, errors.New("want a plain value")
	case n.Value == "" && strings.HasSuffix(f.Name, "-addr"):
		return []string{""}, nil // not the default of the flag, but a port after that of api-addr
	case yamlfile.IsNull(n):
		return nil, checkNull(f, n.Value)
	case IsPath(f): // the flag expands variables itself
		return []string{n.Value}, checkPath(n)
	case f.Name == "label" && n.Style == 0 && secondLabel.MatchString(n.Value):
		return nil, fmt.Errorf("%q would be one label; put commas between labels, or this one in quotes", n.Value)
	}
	text, err := expandSetting(n.Value)
	switch text = strings.TrimRight(text, "\n"); { // the end of a block, after | or >
	case err != nil || text == "" && n.Value != "":
		return nil, err
	case takesList(f):
		return strings.FieldsFunc(text, func(r rune) bool { return r == '\n' }), nil
	}
	return []string{text}, nil
}

// secondLabel matches labels with only a space between them. YAML also makes that of a line end.
var secondLabel = regexp.MustCompile(`=[^,]*[^,\s]\s+[\w./-]+=`)

// shellDefault matches forms of shells such as ${NAME-default} and ${NAME:?message}.
var shellDefault = regexp.MustCompile(`\$\{[A-Za-z_]\w*:?[-?=+][^}]*\}`)

// expandSetting is [expandVariables] for a value that is no path.
func expandSetting(text string) (string, error) {
	if form := shellDefault.FindString(variables.ReplaceAllString(text, " ")); form != "" {
		return "", fmt.Errorf("%s is not expanded; write ${NAME} or ${NAME:-default}, or $${ for the text itself", form)
	}
	return expandVariables(text)
}

// labelTexts returns the labels of a mapping as key=value.
func labelTexts(n *yaml.Node) (texts []string, err error) {
	for pair := range slices.Chunk(n.Content, 2) {
		key, value := pair[0].Value, pair[1]
		if value.Kind != yaml.ScalarNode {
			return nil, fmt.Errorf("%s: want a plain value", key)
		}
		if yamlfile.IsNull(value) {
			continue
		}
		text, err := expandSetting(value.Value)
		if err != nil {
			return nil, err
		}
		if err := history.ValidateLabels(map[string]string{key: text}); err != nil { // the flag would split at a comma
			return nil, err
		}
		label := key + "=" + text
		if strings.ContainsAny(label, "\"\r\n") || label != strings.TrimSpace(label) { // the flag would drop them
			return nil, fmt.Errorf("%q: want no quotes and line breaks in a label, and no spaces around it", label)
		}
		texts = append(texts, label)
	}
	return texts, nil
}

// checkNull returns an error if null or ~ may be meant as a name, because the directory or file exists. An audit log
// of that name is no reason to stop: the node has a default for it.
func checkNull(f *pflag.Flag, spelling string) error {
	if !IsPath(f) || f.Name == "audit-file" {
		return nil
	}
	if info, err := os.Stat(spelling); err == nil && info.IsDir() == (f.Name == "data-dir") {
		return fmt.Errorf("%s means no value in YAML, but ./%[1]s exists; write ./%[1]s to use it, or remove this line", spelling)
	}
	return nil
}

// checkPath returns an error if a value is not meant as the path that YAML makes of it, and nothing has that name.
func checkPath(n *yaml.Node) error {
	switch {
	case PathExists(n.Value):
	case n.Style == 0 && slices.Contains([]string{"true", "false", "yes", "no", "on", "off"}, strings.ToLower(n.Value)):
		return fmt.Errorf("want a path, not %s; remove this line for the default, or write ./%[1]s", n.Value)
	case n.Style == yaml.DoubleQuotedStyle && strings.ContainsFunc(strings.TrimRight(n.Value, "\r\n"), unicode.IsControl):
		return errors.New("between double quotes, a backslash makes a control character; use single quotes")
	}
	return nil
}
