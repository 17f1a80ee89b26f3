package console

import (
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/parse"
	"github.com/reprise-run/reprise/internal/tagfilter"
)

// The parameters of a filter have the names of the flags of "reprise list".

func textsOf(f *client.Filter) map[string]*string {
	return map[string]*string{
		"name": &f.Name, "version": &f.Version, "id-prefix": (*string)(&f.IDPrefix), "parent": (*string)(&f.Parent),
		"waits-for": &f.WaitsFor, "failure": &f.Failure, "release": &f.Release,
	}
}

func timesOf(f *client.Filter) map[string]*time.Time {
	return map[string]*time.Time{
		"created-after": &f.Created.From, "created-before": &f.Created.To,
		"changed-after": &f.Changed.From, "changed-before": &f.Changed.To,
		"completed-after": &f.Completed.From, "completed-before": &f.Completed.To,
	}
}

// parseFilter reads a filter from the parameters of a view.
func parseFilter(query url.Values) (f client.Filter, err error) {
	for name, text := range textsOf(&f) {
		*text = query.Get(name)
	}
	for name, at := range timesOf(&f) {
		if *at, err = pastTime(query.Get(name), query.Get("zone")); err != nil {
			return f, badInput("%s %w", name, err)
		}
	}
	if f.WaitsFor != "" {
		wait, err := history.ParseWait(f.WaitsFor)
		if err != nil {
			return f, inputError{err}
		}
		f.WaitsFor = wait.String()
	}
	for text := range strings.FieldsSeq(strings.ReplaceAll(query.Get("status"), ",", " ")) {
		status, err := history.ParseStatus(text)
		if err != nil {
			return f, inputError{err}
		}
		f.Status = append(f.Status, status)
	}
	f.TopLevel = query.Get("top-level") != ""
	f.Tags = map[string]string{}
	for _, tag := range query["tag"] {
		if key, value, ok := strings.Cut(tag, "="); ok {
			f.Tags[key] = value
		} else if tag != "" {
			return f, badInput("the tag %q needs the form key=value", tag)
		}
	}
	typed := slices.DeleteFunc(slices.Clone(query["where"]), func(text string) bool { return text == "" }) // the form has an empty field
	if f.Where, err = tagfilter.Parse(typed...); err != nil {
		return f, inputError{err}
	}
	return f, nil
}

// pastTime reads a time of a filter. A date is in UTC. A time of day is in the zone in which the browser shows
// times, so that a person can copy one from a page. times.js sends that zone; without it, pages show UTC.
func pastTime(text, browserZone string) (time.Time, error) {
	now := time.Now().UTC()
	at, err := history.ParsePast(text, now)
	if text == "" || err != nil || parse.IsDate(text) {
		return at, err
	}
	zone, err := time.LoadLocation(browserZone)
	if err != nil {
		return at, fmt.Errorf("%q is in the zone %.64q, which this node does not know; add an offset such as +01:00", text, browserZone)
	}
	return history.ParsePast(text, now.In(zone))
}

// filterQuery is the inverse of [parseFilter]. Ages have become times.
func filterQuery(f client.Filter) url.Values {
	query := url.Values{}
	for name, text := range textsOf(&f) {
		if *text != "" {
			query.Set(name, *text)
		}
	}
	for name, at := range timesOf(&f) {
		if !at.IsZero() {
			query.Set(name, iso(*at))
		}
	}
	for _, status := range f.Status {
		query.Set("status", strings.TrimPrefix(query.Get("status")+","+strings.ToLower(status.String()), ","))
	}
	if f.TopLevel {
		query.Set("top-level", "only")
	}
	for _, key := range slices.Sorted(maps.Keys(f.Tags)) {
		query.Add(tagParameter(key, f.Tags[key]))
	}
	for _, c := range f.Where {
		query.Add("where", c.String())
	}
	return query
}

// tagParameter returns the parameter that selects a tag. In "tag", the first = ends the key.
func tagParameter(key, value string) (name, text string) {
	if strings.Contains(key, "=") {
		return "where", client.TagIn(key, value).String()
	}
	return "tag", key + "=" + value
}

// describeFilter returns a filter for people.
func describeFilter(f client.Filter) string {
	var parts []string
	query := filterQuery(f)
	for _, name := range slices.Sorted(maps.Keys(query)) {
		parts = append(parts, strings.ReplaceAll(name, "-", " ")+" "+strings.Join(query[name], " and "))
	}
	return strings.Join(parts, "; ")
}
