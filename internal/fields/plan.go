package fields

import (
	"cmp"
	"encoding"
	"encoding/json"
	jsonv2 "encoding/json/v2"
	"fmt"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/reprise-run/reprise/internal/jsonrules"
)

// Plan is what encoding/json does with a type. It is made once, and does not change.
type Plan struct {
	t       reflect.Type
	is      trait          // of the type itself
	has     trait          // of the type and its parts
	elem    *Plan          // of a pointer, a list or a map
	members []member       // of a struct, with those of the structs that it embeds
	byName  map[string]int // the members that are not lost
	ignored []string       // by its tags
	problem error
}

type trait uint8

const (
	isTime   trait = 1 << iota
	isAny          // an interface
	isOwn          // it encodes or decodes itself, and is no time
	isLossy        // it has a lost member
	isShared       // only in Plan.has: a pointer, a slice, a map or an interface, which an assignment does not copy
	isOdd          // only in Plan.has; see [isOddType] and [isOddField]
)

type member struct {
	name     string
	index    []int
	plan     *Plan // nil if it is not exported
	tagged   bool
	optional bool // it is not missed
	lost     bool // JSON leaves it out, although no tag says so

	omitEmpty, omitZero bool
}

var plans sync.Map // by type

// PlanOf returns the plan of a type.
func PlanOf(t reflect.Type) *Plan {
	if known, ok := plans.Load(t); ok {
		return known.(*Plan)
	}
	var all planner
	root := all.plan(t)
	for grows := true; grows; { // a type may contain itself
		grows = false
		for _, p := range all {
			has := p.has | p.is
			for _, part := range p.parts() {
				if has |= part.has; p.problem == nil && p.is&isOwn == 0 && part.problem != nil {
					p.problem, grows = part.problem, true
				}
			}
			p.has, grows = has, grows || has != p.has
		}
	}
	plans.Store(t, root)
	return root
}

// Problem returns why values of the type cannot survive JSON, or nil.
func (p *Plan) Problem() error { return p.problem }

func (p *Plan) parts() (parts []*Plan) {
	if p.elem != nil {
		return []*Plan{p.elem}
	}
	for _, m := range p.members {
		if !m.lost {
			parts = append(parts, m.plan)
		}
	}
	return parts
}

// planner has the plans of a type and its parts.
type planner []*Plan

func (all *planner) plan(t reflect.Type) *Plan {
	if i := slices.IndexFunc(*all, func(p *Plan) bool { return p.t == t }); i >= 0 {
		return (*all)[i]
	}
	p, pointer := &Plan{t: t}, reflect.PointerTo(t)
	*all = append(*all, p)
	switch {
	case t == reflect.TypeFor[time.Time]():
		p.is = isTime
		return p
	case t.Kind() == reflect.Interface:
		p.is = isAny
	case jsonrules.Decodes(pointer):
		p.is = isOwn
	case jsonrules.Encodes(pointer):
		p.is, p.problem = isOwn, fmt.Errorf("type %v encodes itself, but cannot decode that: write a method UnmarshalJSON or UnmarshalText", t)
	case t.Kind() == reflect.Map && !isKey(t.Key()):
		p.problem = fmt.Errorf("type %v has keys that JSON cannot keep: use strings or numbers, or write the methods MarshalText and UnmarshalText", t)
	}
	if isOddType(t) {
		p.has |= isOdd
	}
	if canBeNil(t.Kind()) {
		p.has |= isShared
	}
	if hasElem(t) {
		p.elem = all.plan(t.Elem())
	} else if t.Kind() == reflect.Struct {
		all.addMembers(p, t, nil, nil, false)
		p.findLost()
	}
	return p
}

// addMembers adds the fields of t, which the types in outer embed at an index.
func (all *planner) addMembers(p *Plan, t reflect.Type, at []int, outer []reflect.Type, optional bool) {
	if slices.Contains(outer, t) {
		return
	}
	for f := range t.Fields() {
		if names, ok := strings.CutPrefix(f.Tag.Get("reprise"), "ignore="); ok {
			p.ignored = append(p.ignored, strings.Split(names, ",")...)
		}
		tag, inner := jsonrules.TagOf(f), pointee(f.Type)
		m := member{name: cmp.Or(tag.Name, f.Name), index: slices.Concat(at, f.Index), tagged: tag.Name != "", optional: optional || tag.Rest || f.Type.Kind() == reflect.Pointer}
		m.omitEmpty, m.omitZero = tag.Has("omitempty"), tag.Has("omitzero")
		if isOddField(f, tag) {
			p.has |= isOdd
		}
		// encoding/json refuses the first. With the second, it drops fields that this package finds under another spelling.
		for _, option := range []string{"format", "case:strict"} {
			if tag.Has(option) && p.is != isOwn {
				p.problem = fmt.Errorf("the field %s of %v has the JSON option %s, which is not supported: remove it", f.Name, t, option)
			}
		}
		switch {
		case tag.Skip, (f.Anonymous || !f.IsExported()) && inner.PkgPath() == "sync": // a lock is no data
		case tag.Embeds && (p.is != isOwn || !codesItself(inner)):
			all.addMembers(p, inner, m.index, append(outer, t), m.optional)
		case f.IsExported() || f.Anonymous && inner.Kind() == reflect.Struct:
			m.plan, m.optional = all.plan(f.Type), m.optional || m.omitEmpty || m.omitZero
			p.members = append(p.members, m)
		case f.Name != "_" && f.Type.Size() > 0 && !isProtobuf(t):
			m.lost = true
			p.members = append(p.members, m)
		}
	}
}

// isKey reports whether the keys of a map come back from JSON.
func isKey(t reflect.Type) bool {
	zero := reflect.Zero(t)
	return t.Kind() == reflect.String || zero.CanInt() || zero.CanUint() || zero.CanFloat() || jsonrules.Encodes(t)
}

// findLost marks the members of a struct that others hide.
func (p *Plan) findLost() {
	own, lender := p.is == isOwn, p.lender()
	if own { // its methods see what is not exported
		p.members = slices.DeleteFunc(p.members, func(m member) bool { return m.lost && (lender < 0 || m.index[0] == lender) })
	}
	p.byName = make(map[string]int)
	for i := range p.members {
		m := &p.members[i]
		if lender >= 0 && m.index[0] != lender {
			if m.lost = true; m.plan != nil {
				p.problem = fmt.Errorf("type %v has the JSON methods of the embedded %v, which leave out its field %s: give the embedded field a name", p.t, p.t.Field(lender).Type, m.name)
			}
		}
		for j, other := range p.members {
			if own || i == j || m.plan == nil || other.plan == nil || other.name != m.name {
				continue
			}
			switch depth := cmp.Compare(len(other.index), len(m.index)); {
			case depth == 0 && other.tagged == m.tagged:
				m.lost, p.problem = true, fmt.Errorf("type %v has two fields %s, which hide each other in JSON: rename one with a tag", p.t, m.name)
			case depth < 0, depth == 0 && other.tagged:
				m.lost = true
			}
		}
		if m.lost {
			p.is |= isLossy
		} else {
			p.byName[m.name] = i
		}
	}
}

// lender returns the index of the embedded field from which a struct has its JSON methods, or -1.
func (p *Plan) lender() int {
	pointer := reflect.PointerTo(p.t)
	first := slices.IndexFunc(jsonrules.Encoders, pointer.Implements)
	if p.is&isOwn == 0 || first < 0 || strings.Contains(p.t.Name(), "[") { // all methods of a generic type are generated
		return -1
	}
	encoder := jsonrules.Encoders[first]
	for _, t := range []reflect.Type{p.t, pointer} {
		if m, ok := methodOf(t, encoder); ok {
			if file, _ := runtime.FuncForPC(m.Func.Pointer()).FileLine(m.Func.Pointer()); file != "<autogenerated>" {
				return -1
			}
		}
	}
	for f := range p.t.Fields() {
		if f.Anonymous && reflect.PointerTo(pointee(f.Type)).Implements(encoder) {
			return f.Index[0]
		}
	}
	return -1
}

// methodOf returns the method for one of [jsonrules.Encoders]. It spells the names out. Otherwise the linker would keep
// all methods of a program.
func methodOf(t, encoder reflect.Type) (reflect.Method, bool) {
	switch encoder {
	case reflect.TypeFor[jsonv2.MarshalerTo]():
		return t.MethodByName("MarshalJSONTo")
	case reflect.TypeFor[json.Marshaler]():
		return t.MethodByName("MarshalJSON")
	case reflect.TypeFor[encoding.TextAppender]():
		return t.MethodByName("AppendText")
	}
	return t.MethodByName("MarshalText")
}

func codesItself(t reflect.Type) bool {
	return jsonrules.Encodes(reflect.PointerTo(t)) || jsonrules.Decodes(reflect.PointerTo(t))
}

func isProtobuf(t reflect.Type) bool {
	_, message := reflect.PointerTo(t).MethodByName("ProtoReflect")
	return message
}
