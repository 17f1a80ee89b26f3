package console

import (
	"context"
	"errors"
	"slices"

	"github.com/reprise-run/reprise/client"
)

// hubs answers: which task hubs may I open?
type hubs struct {
	Hubs []client.TaskHub
	// Counted says that they have more than their names. That needs the role read for all task hubs.
	Counted bool
	// Problem is why there is no list. The person can still type a name.
	Problem string
}

func loadHubs(ctx context.Context, v *visit) (any, error) {
	var l hubs
	if v.Visitor != nil && !v.Visitor.MayReadAll {
		for _, name := range v.Visitor.Hubs {
			l.Hubs = append(l.Hubs, client.TaskHub{Name: name})
		}
		return l, nil
	}
	ctx, cancel := context.WithTimeout(ctx, partitionsPatience)
	defer cancel()
	all, err := v.client.TaskHubs(ctx)
	if err != nil && !errors.Is(err, client.ErrDenied) {
		l.Problem = sentence(err.Error())
	}
	l.Hubs, l.Counted = slices.DeleteFunc(all, func(h client.TaskHub) bool { return h.Name == "" }), true
	return l, nil
}
