package console

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/schedule"
)

// partitionsPatience is how long a page waits for a read of all partitions, if it is of use without that.
const partitionsPatience = 3 * time.Second

// found is what has exactly the text of a search as its ID, key or name.
type found struct {
	Text string
	IDs  []history.InstanceID
	// Problem is why entities and schedules may be missing.
	Problem string
}

// Kind says what has an ID.
func (found) Kind(id history.InstanceID) string {
	if _, ok := schedule.NameOf(id); ok {
		return "Schedule"
	} else if id.IsEntity() {
		return "Entity"
	}
	return "Orchestration"
}

// Name returns an ID as people know it.
func (found) Name(id history.InstanceID) string {
	if name, ok := schedule.NameOf(id); ok {
		return name
	}
	return string(id)
}

// search leads to the instance with an ID, the entity with a key, or the schedule with a name. It lets the person
// choose among several. If there is none, it leads to the instances whose IDs begin like that.
func search(ctx context.Context, w http.ResponseWriter, v *visit) error {
	ctx = client.Dispensable(ctx)
	typed := history.InstanceID(v.Get("q"))
	id := history.InstanceID(strings.TrimSpace(string(typed)))
	if id != typed { // the spaces were probably copied by mistake, but an ID can have them
		if _, err := v.client.Status(ctx, typed); err == nil {
			id = typed
		}
	}
	if id.IsEntity() {
		redirect(w, v.To("entities", "prefix", id))
		return nil
	}
	f := found{Text: string(id)}
	switch _, err := v.client.Status(ctx, id); {
	case errors.Is(err, client.ErrShed): // that page has actions even then
		redirect(w, v.Of(id))
		return nil
	case err == nil:
		f.IDs = append(f.IDs, id)
	case !errors.Is(err, client.ErrNotFound) && !errors.Is(err, client.ErrInvalid):
		return err
	}
	f.addEntities(ctx, v)
	switch {
	case f.Problem != "" || len(f.IDs) > 1:
		(&page{visit: v, template: "found", status: http.StatusOK, Data: f}).serve(w)
	case len(f.IDs) == 1:
		redirect(w, v.Of(f.IDs[0]))
	default:
		redirect(w, v.To("instances", "id-prefix", id))
	}
	return nil
}

// addEntities also finds a schedule, which is an entity with its name as the key.
func (f *found) addEntities(ctx context.Context, v *visit) {
	if f.Text == "" || history.ValidateEntityID(history.EntityID("a", f.Text)) != nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, partitionsPatience)
	defer cancel()
	list, err := client.Do(ctx, v.client, api.ListEntities, api.EntitiesParams{Key: f.Text, Transient: true})
	if err != nil {
		f.Problem = "Entities and schedules could not be searched. " + sentence(err.Error())
	}
	for _, e := range list.Entities {
		f.IDs = append(f.IDs, e.ID)
	}
}
