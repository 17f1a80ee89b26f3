package console

import (
	"context"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"
	"time"
	"unicode"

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

// parseFilter reads a filter from the parameters of a view. With an error, it returns none of it: a part would select more.
func parseFilter(query url.Values) (f client.Filter, err error) {
	for name, text := range textsOf(&f) {
		*text = query.Get(name)
	}
	for name, at := range timesOf(&f) {
		if *at, err = pastTime(query.Get(name), query.Get("zone")); err != nil {
			return client.Filter{}, badInput("%s %w", strings.ReplaceAll(name, "-", " "), err)
		}
	}
	if f.WaitsFor != "" {
		wait, err := history.ParseWait(f.WaitsFor)
		if err != nil {
			return client.Filter{}, inputError{err}
		}
		f.WaitsFor = wait.String()
	}
	for text := range strings.FieldsSeq(strings.ReplaceAll(query.Get("status"), ",", " ")) {
		status, err := history.ParseStatus(text)
		if err != nil {
			return client.Filter{}, inputError{err}
		}
		f.Status = append(f.Status, status)
	}
	if f.Status == nil && query.Get("status") != "" {
		return client.Filter{}, badInput("%q names no status", query.Get("status"))
	}
	f.TopLevel = query.Get("top-level") != ""
	if f.Tags, err = tagfilter.ParseTags(filled(query["tag"])...); err != nil {
		return client.Filter{}, badInput("the tag %w", err)
	}
	if f.Where, err = tagfilter.Parse(filled(query["where"])...); err != nil {
		return client.Filter{}, inputError{err}
	}
	return f, nil
}

// filled leaves out the empty fields of a form.
func filled(texts []string) []string {
	return slices.DeleteFunc(slices.Clone(texts), func(text string) bool { return text == "" })
}

// Typed returns the values of a field as they were typed, also if the filter has a mistake.
func (v *visit) Typed(name string) []string { return filled(v.query[name]) }

// trimmed returns parameters without the space and the invisible characters that came along when some were pasted.
func trimmed(query url.Values, names ...string) url.Values {
	trim := func(text string) string {
		return strings.TrimFunc(text, func(r rune) bool { return unicode.IsSpace(r) || unicode.Is(unicode.Cf, r) })
	}
	query = maps.Clone(query)
	for _, name := range names {
		texts := slices.Clone(query[name])
		for i, text := range texts {
			texts[i], query[name] = trim(text), texts
			if key, value, ok := strings.Cut(text, "="); ok && name == "tag" {
				texts[i] = trim(key) + "=" + trim(value)
			}
		}
	}
	return query
}

// trimFilter trims the filter of a list of instances, unless it finds some as it is: IDs and tags may have such spaces.
func (v *visit) trimFilter(ctx context.Context) {
	var f client.Filter
	query := trimmed(v.query, slices.Concat(slices.Collect(maps.Keys(textsOf(&f))), slices.Collect(maps.Keys(timesOf(&f))), []string{"tag", "where"})...)
	if maps.EqualFunc(query, v.query, slices.Equal) {
		return
	}
	if f, err := parseFilter(v.query); err == nil {
		if page, _ := v.client.ListPage(ctx, f, client.WithPageSize(1)); len(page.Instances) > 0 { // the list itself reports errors
			return
		}
	}
	v.query = query
}

// maxCounted is where [total] stops, because a live page counts again and again.
const maxCounted = 2000

// total counts a list for which the cluster has no count, as far as that is quick. page counts the page at a cursor.
func total(ctx context.Context, noun string, page func(ctx context.Context, cursor string) (n int64, next string, _ error)) string {
	ctx, cancel := context.WithTimeout(ctx, countPatience)
	defer cancel()
	var sum int64
	for cursor := ""; sum < maxCounted; {
		n, next, err := page(ctx, cursor)
		if err != nil { // the list itself reports errors
			break
		}
		if sum, cursor = sum+n, next; next == "" {
			return count(sum, noun)
		}
	}
	return "At least " + count(max(sum, 1), noun) // an empty list shows no count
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
