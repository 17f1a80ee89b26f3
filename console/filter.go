package console

import (
	"maps"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
)

// The parameters of a filter have the names of the flags of "reprise list".

func textsOf(f *client.Filter) map[string]*string {
	return map[string]*string{
		"name": &f.Name, "version": &f.Version, "id-prefix": (*string)(&f.IDPrefix), "parent": (*string)(&f.Parent),
		"waits-for": &f.WaitsFor, "failure": &f.Failure,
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
		if *at, err = history.ParsePast(query.Get(name), time.Now().UTC()); err != nil {
			return f, badInput("%s %w", name, err)
		}
	}
	if _, err := history.ParseWait(f.WaitsFor); f.WaitsFor != "" && err != nil {
		return f, inputError{err}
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
	return f, nil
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
		query.Add("tag", key+"="+f.Tags[key])
	}
	return query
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
