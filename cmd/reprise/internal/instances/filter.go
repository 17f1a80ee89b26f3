package instances

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/settings"
	"github.com/reprise-run/reprise/internal/shell"
	"github.com/reprise-run/reprise/internal/tagfilter"
)

// filterFlags are the flags of all commands that select orchestrations.
type filterFlags struct {
	status                                                    []string
	name, version, release, prefix, parent, waitsFor, failure string
	tags, where                                               []string
	created, changed, completed                               periodFlags
	topLevel                                                  bool

	all *pflag.FlagSet // the flags themselves
}

// periodFlags are the two bounds of a time.
type periodFlags struct{ after, before string }

func (f *filterFlags) flags(cmd *cobra.Command) {
	flags := pflag.NewFlagSet("filters", pflag.ContinueOnError)
	flags.StringSliceVar(&f.status, "status", nil, "only with one of these `statuses`, comma-separated, such as failed,terminated")
	flags.StringVar(&f.name, "name", "", "only of the orchestrator with this `name`")
	flags.StringVar(&f.version, "version", "", "only with this `version`")
	flags.StringVar(&f.release, "release", "", "only if the release of your code with this `name` has run a turn, an attempt or a child of it")
	flags.StringVar(&f.prefix, "id-prefix", "", "only with an ID that begins with this `prefix`")
	flags.StringArrayVar(&f.tags, "tag", nil, "only with this tag, as `key=value`; may be repeated")
	flags.StringArrayVar(&f.where, "where", nil, "only if a tag fits this `condition`, such as 'region in eu,us', 'sku^=AB-' (prefix), 'total>=100' or 'due<2027-01-31'; may be repeated. A date means 00:00 UTC, so to include all of a day, compare with the next one")
	flags.StringVar(&f.parent, "parent", "", "only those that the orchestration or entity with this `ID` has started and follows")
	flags.BoolVar(&f.topLevel, "top-level", false, "only those whose parent is no orchestration")
	flags.StringVar(&f.waitsFor, "waits-for", "", "only if it waits for this `cause`: event:NAME, resend:NAME, update:NAME, activity:NAME, entity:ID, lock:ID, queue:NAME, child, timer, code, capacity, resume, check, unread or decision")
	flags.StringVar(&f.failure, "failure", "", "only failed ones whose failure contains this `text`, in upper or lower case")
	f.created.flags(flags, "created")
	f.changed.flags(flags, "changed")
	f.completed.flags(flags, "completed")
	flags.VisitAll(func(flag *pflag.Flag) { settings.MarkFilters(flags, flag.Name) })
	cmd.Flags().AddFlagSet(flags)
	f.all = flags
}

func (p *periodFlags) flags(to *pflag.FlagSet, what string) {
	to.StringVar(&p.after, what+"-after", "", "only if "+what+" at or after this `time`: such as 2027-01-31 or \"2027-01-31 08:00\", or an age such as 2h or 7d")
	to.StringVar(&p.before, what+"-before", "", "only if "+what+" before this `time`")
	settings.MarkFilters(to, what+"-after", what+"-before")
}

// filter returns what the flags select.
func (f *filterFlags) filter(now time.Time) (client.Filter, error) {
	out := client.Filter{
		Name: f.name, Version: f.version, IDPrefix: history.InstanceID(f.prefix), Parent: history.InstanceID(f.parent), Failure: f.failure,
		TopLevel: f.topLevel, Release: f.release,
	}
	if f.waitsFor != "" {
		wait, err := history.ParseWait(f.waitsFor)
		if err != nil {
			return out, cli.Usage("--waits-for: %w", err)
		}
		out.WaitsFor = wait.String()
	}
	for _, text := range f.status {
		s, err := history.ParseStatus(text)
		if err != nil {
			return out, cli.Usage("--status: %w", err)
		}
		out.Status = append(out.Status, s)
	}
	if f.failure != "" && len(out.Status) > 0 && !slices.Contains(out.Status, history.Failed) {
		return out, cli.Usage("--failure selects failed orchestrations, so it does not go together with --status %s", strings.Join(f.status, ","))
	}
	var err error
	if out.Tags, err = tagfilter.ParseTags(f.tags...); err != nil {
		return out, cli.Usage("--tag %w", err)
	}
	if out.Where, err = tagfilter.Parse(f.where...); err != nil {
		return out, cli.Usage("--where: %w", err)
	}
	for _, one := range []struct {
		name  string
		flags periodFlags
		to    *client.Period
	}{{"created", f.created, &out.Created}, {"changed", f.changed, &out.Changed}, {"completed", f.completed, &out.Completed}} {
		p, err := one.flags.period(one.name, now)
		if err != nil {
			return out, err
		}
		*one.to = p
	}
	return out, nil
}

func (p *periodFlags) period(what string, now time.Time) (out client.Period, err error) {
	if out.From, err = pastTime("--"+what+"-after", p.after, now); err != nil {
		return out, err
	}
	out.To, err = pastTime("--"+what+"-before", p.before, now)
	return out, err
}

// pastTime parses a time, or an age. An empty text is no time.
func pastTime(flag, text string, now time.Time) (time.Time, error) {
	at, err := history.ParsePast(text, now)
	if err != nil {
		return at, cli.Usage("%s %w", flag, err)
	}
	return at, nil
}

// filterText writes a filter as the flags that select the same.
func filterText(f client.Filter) string {
	var flags []string
	add := func(name, value string) {
		if value != "" {
			flags = append(flags, "--"+name+" "+shell.Quote(value))
		}
	}
	var statuses []string
	for _, s := range f.Status {
		statuses = append(statuses, strings.ToLower(s.String()))
	}
	add("status", strings.Join(statuses, ","))
	add("name", f.Name)
	add("version", f.Version)
	add("release", f.Release)
	add("id-prefix", string(f.IDPrefix))
	for _, key := range slices.Sorted(maps.Keys(f.Tags)) {
		if strings.Contains(key, "=") { // --tag would end the key there
			add("where", client.TagIn(key, f.Tags[key]).String())
		} else {
			add("tag", key+"="+f.Tags[key])
		}
	}
	for _, c := range f.Where {
		add("where", c.String())
	}
	add("parent", string(f.Parent))
	if f.TopLevel {
		flags = append(flags, "--top-level")
	}
	add("waits-for", f.WaitsFor)
	add("failure", f.Failure)
	period := func(what string, p client.Period) {
		for _, bound := range []struct {
			name string
			at   time.Time
		}{{"-after", p.From}, {"-before", p.To}} {
			if !bound.at.IsZero() {
				add(what+bound.name, bound.at.UTC().Format(time.RFC3339Nano))
			}
		}
	}
	period("created", f.Created)
	period("changed", f.Changed)
	period("completed", f.Completed)
	return strings.Join(flags, " ")
}
