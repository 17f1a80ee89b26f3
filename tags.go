package reprise

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/decision"
	"github.com/reprise-run/reprise/internal/patches"
)

// InheritTags makes the registry's orchestrations pass their tags with these names on:
//
//   - to activities, also local ones, which find them in [AttemptInfo].Tags;
//   - with the events that they send; see [Orchestration.MessageTags].
//
// The orchestrations that they start inherit tags without this option; see [ChildTags]. A tag that is named here is
// never left out for its size: the start fails instead.
//
// A step gets the values that the tags have when it starts. Entities have no tags. You may add the option while
// instances are open. An orchestration keeps its tags when it continues as new, and a schedule gives its own tags to
// its runs.
func InheritTags(names ...string) RegistryOption {
	return func(r *Registry) { r.inherited = append(r.inherited, names...) }
}

// MessageTags returns a copy of the tags that came with an event or an update. In the functions of [Update.Check] and
// [Update.Handle], it is that update. Otherwise it is the last one whose value the orchestrator has taken from a
// future, so call it before you wait again.
//
// Orchestrations send such tags with [InheritTags], and clients with an interceptor. They are the same on replay.
func (o *Orchestration) MessageTags() map[string]string { return maps.Clone(o.h.Tags().MessageTags()) }

// inherit returns the tags of [InheritTags] together with own, which count more; nil if there are none.
func (o *Orchestration) inherit(own map[string]string) (all map[string]string) {
	for _, name := range o.registry.inherited {
		if value, ok := o.h.Tags().All()[name]; ok {
			if all == nil {
				all = make(map[string]string)
			}
			all[name] = value
		}
	}
	if all == nil {
		return own
	}
	maps.Copy(all, own)
	return all
}

// maxInheritedBytes is up to where the tags of a parent fill those of a new run. The rest is for the tags that the run
// gets later, for example from its own code.
const maxInheritedBytes = history.MaxTagsBytes / 2

// withTagsOfParent adds those tags of the parent that own lacks and that fit. It changes neither map. Nothing compares
// the tags of a start, so a history that began without the inherited ones replays all the same.
func withTagsOfParent(own, parent map[string]string) map[string]string {
	if len(parent) == 0 {
		return own
	}
	all, room := make(map[string]string, len(own)+len(parent)), maxInheritedBytes-history.TagBytes(own)
	maps.Copy(all, own)
	size := func(name string) int { return len(name) + len(parent[name]) }
	for _, name := range slices.SortedFunc(maps.Keys(parent), func(a, b string) int { return cmp.Or(size(a)-size(b), cmp.Compare(a, b)) }) {
		if _, has := own[name]; !has && size(name) <= room && !strings.HasPrefix(strings.ToLower(name), "reprise.") {
			all[name], room = parent[name], room-size(name)
		}
	}
	if len(all) == len(own) {
		return own
	}
	return all
}

// checkTagNames refuses a tag of an instance that looks like a setting, and is none.
func checkTagNames(from Sender, tags map[string]string) error {
	err := decision.CheckInstanceTags(tags)
	if o, ok := from.(*Orchestration); ok && err != nil && !o.h.Rules().Corrected(patches.RefusesUnknownTags) {
		return nil
	}
	return err
}

// tagEvent adds the tags that an event inherits.
func tagEvent(from Sender, sent *history.EventSent) error {
	o, ok := from.(*Orchestration)
	if !ok {
		return nil
	}
	tags := o.inherit(nil)
	if err := history.ValidateMessageTags(tags); err != nil {
		if o.h.Rules().Corrected(patches.RefusesLargeTags) {
			return err
		}
	} else {
		sent.Tags = tags
	}
	return nil
}
