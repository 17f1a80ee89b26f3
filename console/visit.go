package console

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"strings"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/parse"
	"github.com/reprise-run/reprise/schedule"
)

// visit is one view of one visitor. Its URL says all about the view. A live page is rendered many times
// in one visit. Templates use the exported methods.
type visit struct {
	client *client.Client // for the task hub of the view
	stored *client.Client // the same, but it decrypts nothing
	name   string         // of the page
	query  url.Values
	form   form // of a dialog

	Visitor *Visitor // nil: not known

	past    *past                             // of the instance, when it was last read
	parents map[history.InstanceID]parenthood // of the rows of a list, when it was last read
}

// newVisit returns a visit that can show an error page, even if it also returns an error.
func newVisit(c *client.Client, name string, w http.ResponseWriter, r *http.Request) (*visit, error) {
	err := readForm(w, r)
	v := &visit{client: c.Decrypted(), stored: c, name: name, query: r.Form}
	if hub := history.TaskHub(v.Get("hub")); hub != "" {
		if err := history.ValidateTaskHub(hub); err != nil {
			v.query.Del("hub")
			return v, inputError{err}
		}
		v.client, v.stored = v.client.InTaskHub(hub), c.InTaskHub(hub)
	}
	return v, err
}

// load reads what a screen shows. A busy cluster refuses that before anything else.
func (v *visit) load(ctx context.Context, s screen) (*page, error) {
	data, err := s.load(client.Dispensable(ctx), v)
	return &page{visit: v, template: s.template, status: http.StatusOK, Section: s.section, Live: true, Data: data}, err
}

// problem returns the page for an error.
func (v *visit) problem(err error) *page {
	status, heading := statusOf(err)
	return &page{visit: v, template: "problem", status: status, Data: struct {
		Heading, Text string
		Shed, Foreign bool // Foreign: the visitor may read only other task hubs
	}{heading, sentence(err.Error()), errors.Is(err, client.ErrShed), v.home() != ""}}
}

// Reliefs returns the actions of the view that may end an overload. It does not read the cluster.
func (v *visit) Reliefs() (all []link) {
	if v.name == "schedule" {
		return []link{{"Pause", v.To("act", "action", "pause", "schedule", v.Get("name"))}}
	}
	if v.name == "queue" || v.name == "limiter" {
		action := map[string]string{"queue": "pause", "limiter": "hold"}[v.name]
		return []link{{capital(action), newKeyView(v, v.name, v.Get("name")).Act(action)}}
	}
	filter, mistake := parseFilter(v.query)
	for _, action := range []history.Action{history.Suspend, history.Cancel, history.Terminate} {
		switch {
		case v.name == "instance":
			all = append(all, link{verb(action), v.To("act", "action", action, "id", v.id())})
		case v.name == "instances" && mistake == nil && len(filterQuery(filter)) > 0:
			all = append(all, link{verb(action) + " all that match", v.Select("act", filter, "action", action)})
		}
	}
	return all
}

// Hub returns the task hub of the view.
func (v *visit) Hub() history.TaskHub { return v.client.TaskHubName() }

// Get returns a parameter of the view.
func (v *visit) Get(name string) string { return v.query.Get(name) }

func (v *visit) id() history.InstanceID { return history.InstanceID(v.Get("id")) }

// number returns a parameter that is a number; 0 if it is missing.
func (v *visit) number(name string) (int, error) {
	n, err := parse.Int[int32](cmp.Or(v.Get(name), "0"))
	if err != nil {
		return 0, badInput("%s is %q; it must be a number", name, v.Get(name))
	}
	return int(n), nil
}

// To returns the URL of a page in the same task hub. The parameters are pairs of a name and a value.
func (v *visit) To(page string, parameters ...any) string {
	return v.url(page, url.Values{}, parameters...)
}

// With returns the URL of this view with some other parameters. An empty value removes one.
func (v *visit) With(parameters ...any) string {
	return v.url(v.name, maps.Clone(v.query), parameters...)
}

// Select returns the URL of a page about the instances that fit a filter.
func (v *visit) Select(page string, f client.Filter, parameters ...any) string {
	return v.url(page, filterQuery(f), parameters...)
}

// Tagged returns the URL of the list of the instances that have a tag.
func (v *visit) Tagged(key, value string, parameters ...any) string {
	return v.Select("instances", client.Filter{Tags: map[string]string{key: value}}, parameters...)
}

// Of returns the URL of an orchestration, an entity or a schedule.
func (v *visit) Of(id history.InstanceID) string {
	if name, ok := strings.CutPrefix(string(id), string(schedule.EntityID(""))); ok {
		return v.To("schedule", "name", name)
	}
	if id.IsEntity() {
		return v.To("entity", "id", id)
	}
	return v.To("instance", "id", id)
}

func (v *visit) url(page string, query url.Values, parameters ...any) string {
	query.Set("hub", v.Get("hub"))
	for i := 0; i < len(parameters); i += 2 {
		query.Set(fmt.Sprint(parameters[i]), fmt.Sprint(parameters[i+1]))
	}
	maps.DeleteFunc(query, func(_ string, values []string) bool { return strings.Join(values, "") == "" })
	return strings.TrimSuffix("./"+page+"?"+query.Encode(), "?")
}
