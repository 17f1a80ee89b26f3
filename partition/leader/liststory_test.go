package leader

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
)

// filter reads a filter from the arguments of a command. created=A..B is a time of the story.
func (s *story) filter(t *testing.T, opt func(string) string) history.Filter {
	f := history.Filter{
		Name: opt("name"), Version: opt("version"), IDPrefix: history.InstanceID(opt("prefix")),
		Parent: history.InstanceID(opt("parent")), WaitsFor: opt("waits"), Failure: opt("failure"),
	}
	if text := opt("status"); text != "" {
		for _, name := range strings.Split(text, "+") {
			status, err := history.ParseStatus(name)
			if err != nil {
				t.Fatal(err)
			}
			f.Status = append(f.Status, status)
		}
	}
	if key, value, ok := strings.Cut(opt("tag"), "="); ok {
		f.Tags = map[string]string{key: value}
	}
	if from, to, ok := strings.Cut(opt("created"), ".."); ok {
		f.Created = history.Period{From: s.moment(t, from), To: s.moment(t, to)}
	}
	return f
}

func (s *story) moment(t *testing.T, text string) time.Time {
	if text == "" {
		return time.Time{}
	}
	return s.begin.Add(duration(t, text))
}

// instances lists instances, page by page.
func (s *story) instances(t *testing.T, opt func(string) string) string {
	req := api.InstancesRequest{Hub: history.DefaultTaskHub, Filter: s.filter(t, opt), Limit: number0(opt("limit"))}
	var out strings.Builder
	for {
		page, err := s.leader.Instances(context.Background(), req)
		if err != nil {
			return err.Error() + "\n"
		}
		for _, in := range page.Instances {
			fmt.Fprintf(&out, "%s %s %s created=%s\n", in.Ref.ID, in.Name, in.Status, in.Created.Sub(s.begin))
		}
		if page.Incomplete {
			fmt.Fprintln(&out, "incomplete")
		}
		if req.After = page.Next; req.After.ID == "" {
			return out.String() + "the end\n"
		}
		fmt.Fprintln(&out, "next page")
	}
}

// count counts instances.
func (s *story) count(t *testing.T, opt func(string) string) string {
	req := api.CountRequest{Hub: history.DefaultTaskHub, Filter: s.filter(t, opt), By: history.GroupBy(opt("by"))}
	a, err := s.leader.CountInstances(context.Background(), req)
	if err != nil {
		return err.Error() + "\n"
	}
	var out strings.Builder
	for _, group := range slices.Sorted(maps.Keys(a.Groups)) {
		fmt.Fprintf(&out, "%q: %d\n", group, a.Groups[group])
	}
	return out.String() + "the end\n"
}
