//go:build long

package reprisetest_test

import (
	"errors"
	"maps"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/reprisetest"
)

type tagSet = map[string]string

var (
	tagParent = reprise.NewOrchestrator[tagSet, tagSet]("tag-parent")
	tagChild  = reprise.NewOrchestrator[reprise.None, tagSet]("tag-child")
)

// tagFamily binds a parent that gives its input to ChildTags, and returns the tags of its child.
func tagFamily() *reprise.Registry {
	r := reprise.NewRegistry()
	reprise.Bind(r, tagChild, func(o *reprise.Orchestration, _ reprise.None) (tagSet, error) { return o.Tags(), nil })
	reprise.Bind(r, tagParent, func(o *reprise.Orchestration, own tagSet) (tagSet, error) {
		if _, err := tagChild.StartDetached(o, reprise.None{}, reprise.ChildID(o.InstanceID()+"-detached"), reprise.ChildTags(own)); err != nil {
			return nil, err
		}
		return tagChild.Call(o, reprise.None{}, reprise.ChildTags(own))
	})
	return r
}

func TestChildrenInheritTags(t *testing.T) {
	large := strings.Repeat("x", history.MaxTagsBytes-100)
	synctest.Test(t, func(t *testing.T) {
		r := tagFamily()
		reprise.DeclareQueue(r, reprise.NewQueue("q", reprise.InAll(1)))
		c := reprisetest.Start(t, r).Client()
		for id, test := range map[history.InstanceID]struct{ parent, own, want tagSet }{
			"all":          {tagSet{"a": "1", "b": "2"}, nil, tagSet{"a": "1", "b": "2"}},
			"own-wins":     {tagSet{"a": "1", "b": "2"}, tagSet{"b": "", "c": "3"}, tagSet{"a": "1", "b": "", "c": "3"}},
			"no-queue":     {tagSet{"a": "1", history.QueueTag: "q"}, nil, tagSet{"a": "1"}},
			"large-parent": {tagSet{"a": large, "b": "2"}, tagSet{"c": large[:500]}, tagSet{"b": "2", "c": large[:500]}},
			"large-own":    {tagSet{"a": large[:500]}, tagSet{"c": large}, tagSet{"c": large}},
		} {
			got, err := client.Execute(t.Context(), c, tagParent, test.own, client.WithID(id), client.WithTags(test.parent))
			time.Sleep(time.Second) // until the detached run exists
			detached, statusErr := c.Status(t.Context(), id+"-detached")
			if err = errors.Join(err, statusErr); err != nil || !maps.Equal(got, test.want) || !maps.Equal(detached.Tags, test.want) {
				t.Errorf("%s: the child has %.20q, and the detached run %.20q; want %.20q; %v", id, got, detached.Tags, test.want, err)
			}
		}
	})
}

// The starts have no input, and their tags together are too much for one turn.
func TestInheritedTagsDoNotOverfillATurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, many := tagFamily(), reprise.NewOrchestrator[int, reprise.None]("many")
		reprise.Bind(r, many, func(o *reprise.Orchestration, n int) (_ reprise.None, err error) {
			for i := 0; i < n && err == nil; i++ {
				_, err = tagChild.StartDetached(o, reprise.None{})
			}
			return reprise.None{}, err
		})
		c := reprisetest.Start(t, r).Client()
		if _, err := client.Execute(t.Context(), c, many, 3300, client.WithTags(tagSet{"a": strings.Repeat("x", 8000)})); err != nil {
			t.Error(err)
		}
	})
}

// A child that has failed, and whose parent has handled that, cannot be rewound. So a tag must not select it.
func TestBulkRewindByATagLeavesChildrenToTheirParents(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		office := postOffice{closed: true}
		r, parent := office.registry(), reprise.NewOrchestrator[bool, string]("parent")
		reprise.Bind(r, parent, func(o *reprise.Orchestration, handles bool) (string, error) {
			out, err := postLetter.Job().Call(o, postcard{"ada"})
			if handles && errors.Is(err, errNoAddress) {
				return "handled", nil
			}
			return out, err
		})
		c, ctx, tags := reprisetest.Start(t, r).Client(), t.Context(), tagSet{"customer": "42"}
		for id, handles := range map[history.InstanceID]bool{"handles": true, "fails": false} {
			if _, err := client.Execute(ctx, c, parent, handles, client.WithID(id), client.WithTags(tags)); (err == nil) != handles {
				t.Fatalf("%s: %v", id, err)
			}
		}
		office.closed = false
		id, matched, err := c.StartJob(ctx, client.Filter{Tags: tags}, client.Change{Action: history.Rewind})
		if err != nil || matched != 1 {
			t.Fatalf("%d match; %v", matched, err)
		}
		time.Sleep(10 * time.Minute)
		if job, err := c.Job(ctx, id); err != nil || job.Status != history.Completed {
			t.Errorf("the bulk job is %+v; %v", job, err)
		}
		counts, err := c.CountBy(ctx, client.Filter{Status: []history.Status{history.Completed}}, client.ByTag("customer"))
		if want := map[string]int64{"customer=42": 3}; err != nil || !maps.Equal(counts, want) {
			t.Errorf("%v have completed, want %v; %v", counts, want, err)
		}
	})
}
