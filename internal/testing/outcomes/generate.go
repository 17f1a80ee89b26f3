//go:build long

package outcomes

import (
	"math/rand/v2"
	"slices"

	"pgregory.net/rapid"
)

const (
	programsPerCase = 40
	sceneEvery      = 4 // programs
	guardedEvery    = 3 // seeds
	rerunsEvery     = 5 // seeds
	maxDepth        = 2
)

// Generator writes the case of a seed. Each seed switches most features off, so that the others meet often.
type Generator struct {
	seed    int
	on      map[role][]Feature
	off     []Feature // in scenes
	only    []Feature // the scenes that were asked for
	guarded bool
	reruns  []Feature // nil unless the case has Reruns
}

// NewGenerator returns the generator of a positive seed. The features in with are always on, those in without never.
// If with has scenes, each program is one of them.
func NewGenerator(seed int, with, without []Feature) Generator {
	g := Generator{seed: seed, on: map[role][]Feature{}}
	dice := rand.New(rand.NewPCG(uint64(seed), 0))
	style := styleOf(seed, with, without)
	often := features{} // careless code goes wrong where steps take time, and are given up
	if slices.Contains(style, Careless) {
		often = features{Within, Slow, Stubborn, Caught, Cancel}
	}
	g.guarded = seed%guardedEvery == 0 && !slices.Contains(without, Guarded) || slices.Contains(with, Guarded)
	for _, row := range catalog {
		g.guarded = g.guarded || row.guarded && overlap(row.all, with)
	}
	if g.guarded {
		style, often = append(style, Guarded), append(often, Dated, Local, Hedge, Event, Sleep, Book, Crash)
	}
	if g.reruns = rerunsOf(seed, with, without); g.reruns != nil {
		style, often = append(style, Reruns), append(often, aroundReruns...)
	}
	g.on[asSetting] = style
	for _, row := range catalog {
		for _, f := range row.all {
			percent := row.percent
			if g.guarded && (slices.Contains(mended, f) || slices.Contains(frequent, f)) {
				percent = 85
			} else if slices.Contains(often, f) {
				percent *= 2
			} else if row.careless && !slices.Contains(style, Careless) || row.guarded && !g.guarded && (g.reruns == nil || row.role != asSetting) {
				percent = 0
			}
			if dice.IntN(100) < percent && (percent == 100 || !slices.Contains(without, f)) || slices.Contains(with, f) {
				g.on[row.role] = append(g.on[row.role], f)
			} else if row.role == inScene || slices.Contains(without, f) {
				g.off = append(g.off, f)
			}
		}
	}
	g.only = slices.DeleteFunc(slices.Clone(with), func(f Feature) bool { return !slices.Contains(g.on[asScene], f) })
	for _, scene := range exclusive {
		if slices.Contains(g.only, scene) || len(with) == 0 && g.reruns == nil && slices.Contains(g.on[asScene], scene) {
			g.only = features{scene}
		}
	}
	g.on[asScene] = slices.DeleteFunc(g.on[asScene], func(f Feature) bool { return slices.Contains(exclusive, f) })
	return g
}

// rerunsOf returns the ways in which the operator of a seed names steps; nil: none.
func rerunsOf(seed int, with, without features) features {
	only := func(keep func(Feature) bool) features {
		return slices.DeleteFunc(slices.Clone(reruns), func(f Feature) bool { return !keep(f) })
	}
	switch {
	case overlap(with, reruns):
		return only(func(f Feature) bool { return slices.Contains(with, f) })
	case slices.Contains(with, Reruns), seed%rerunsEvery == 0 && !slices.Contains(without, Reruns):
		return only(func(f Feature) bool { return !slices.Contains(without, f) })
	}
	return nil
}

// styleOf returns the rules of a seed, and whether it is careless. Only with can join Careless to the old rules.
func styleOf(seed int, with, without features) features {
	var asked features
	if slices.Contains(with, Upgrade) {
		asked = features{OldRules, Upgrade}
	} else if slices.Contains(with, OldRules) {
		asked = features{OldRules}
	}
	careless := slices.Contains(with, Careless)
	for _, row := range catalog {
		careless = careless || row.careless && overlap(row.all, with)
	}
	if careless {
		asked = append(asked, Careless)
	}
	for i := 0; i < len(styles) && asked == nil; i++ {
		if s := styles[(seed+i)%len(styles)]; !overlap(s, without) {
			return slices.Clone(s)
		}
	}
	return asked
}

// Case returns the case.
func (g Generator) Case() Case {
	c := Case{With: g.on[asSetting]}
	for i := range programsPerCase {
		c.Programs = append(c.Programs, g.program(i).Example(g.seedOf(i)))
	}
	return c
}

// seedOf gives each program a seed of its own, so that it can shrink alone.
func (g Generator) seedOf(program int) int { return g.seed*programsPerCase + program }

func (g Generator) program(number int) *rapid.Generator[Program] {
	if len(g.only) > 0 {
		return g.scene(number, g.only[number%len(g.only)])
	}
	if on := g.on[asScene]; len(on) > 0 && !g.guarded && g.reruns == nil && number%sceneEvery == 0 {
		return g.scene(number, on[number/sceneEvery%len(on)])
	}
	return rapid.Custom(func(t *rapid.T) Program {
		p := Program{Number: number, Steps: rapid.SliceOfN(g.step(nil), 1, 6).Draw(t, "steps")}
		if p.Then = repairs(t, g.on[asRepair]); g.guarded {
			p.Then = append(repairs(t, features{RewindFrom, RewindRedo}), p.Then...)
			// A failure at the end lets the operator go back to those that the code has handled.
			p.Steps = append(p.Steps[:min(len(p.Steps), 2)], Step{Do: Charge, With: features{NoUndo, DownTwice}})
		}
		if len(g.reruns) > 0 {
			if p.Then = append(rapid.SliceOfN(g.rerun(), 1, 3).Draw(t, "reruns"), p.Then...); p.Then[0].Do == Interrupt {
				slow := Step{Do: Charge, With: features{Slow}} // most programs end too soon
				p.Steps = slices.Insert(p.Steps, rapid.IntRange(1, len(p.Steps)).Draw(t, "slow"), slow)
			} else if p.Then[0].Do == RerunWithParents || p.Then[0].Do == RerunChild { // most have no child
				child := Step{Do: Child, With: g.options(t, Child), Steps: rapid.SliceOfN(g.step(features{Child}), 1, 3).Draw(t, "steps")}
				p.Steps = slices.Insert(p.Steps, rapid.IntRange(0, 1).Draw(t, "child"), child)
			}
		}
		p.Queued = rapid.Bool().Draw(t, "queued") && slices.Contains(g.on[asOption], Queued)
		if g.on[inFullTurn] != nil && number == 1 { // one is costly enough
			p.Steps = slices.Insert(p.Steps, rapid.IntRange(0, 1).Draw(t, "place"), g.fullTurn(t))
		}
		return p
	})
}

// rerun returns the generator of a repair that names a step. Rapid prefers small numbers, so two draws make Back.
func (g Generator) rerun() *rapid.Generator[Repair] {
	return rapid.Custom(func(t *rapid.T) Repair {
		return Repair{rapid.SampledFrom(g.reruns).Draw(t, "way"), 10*rapid.IntRange(0, 9).Draw(t, "decisions") + rapid.IntRange(0, 9).Draw(t, "step")}
	})
}

// fullTurn draws the steps on both sides of the end of a full turn.
func (g Generator) fullTurn(t *rapid.T) Step {
	next := Step{Do: Charge}
	// A local step hands no input over, and a rewind finds times only in JSON.
	next.With = slices.DeleteFunc(g.options(t, Charge), func(f Feature) bool { return f == Local || f == Dated || f == Protobuf })
	next.Fates = g.fates(t, next)
	beside := rapid.SliceOfN(g.step(features{Parallel}), 0, 2)
	return fullTurn(beside.Draw(t, "before"), next, beside.Draw(t, "after")...)
}

// step returns the generator of a step inside the given blocks.
func (g Generator) step(inside []Feature) *rapid.Generator[Step] {
	kinds := slices.DeleteFunc(slices.Clone(g.on[asLeaf]), func(f Feature) bool {
		return f == Continue && len(inside) > 0 && inside[len(inside)-1] != Child
	})
	if len(inside) < maxDepth {
		kinds = append(kinds, g.on[asBlock]...)
	}
	if g.guarded && len(inside) == 0 {
		kinds = append(kinds, g.on[asBlock]...)
	}
	hedges := slices.Contains(inside, Hedge)
	races := hedges || len(inside) > 0 && inside[len(inside)-1] == Select
	kinds = slices.DeleteFunc(kinds, func(f Feature) bool {
		return races && !slices.Contains(futures, f) || hedges && !slices.Contains(services, f) ||
			(f == Event || f == Update || f == Handler) && slices.Contains(inside, Child) // callers know only the root
	})
	return rapid.Custom(func(t *rapid.T) Step {
		s := Step{Do: rapid.SampledFrom(kinds).Draw(t, "kind")}
		if s.With = g.options(t, s.Do); races { // the Select does the waiting
			s.With = slices.DeleteFunc(s.With, func(f Feature) bool {
				return slices.Contains(features{Within, Scoped, Shielded, Impatient, Forgotten}, f)
			})
		}
		for i, f := range frequent {
			if g.guarded && slices.Contains(g.on[asOption], f) && (f != Within || !races) && heads(t, min(1+i/3, 3)) {
				s.With = fitting(s.Do, append(s.With, f))
			}
		}
		for _, f := range (features{Mapped, Joined, TwoAtOnce}) {
			if s.Do == Parallel && slices.Contains(g.on[asOption], f) && !s.has(Joined) && heads(t, 1) {
				s.With = fitting(s.Do, append(s.With, f))
			}
		}
		if hedges || slices.Contains(inside, Refunding) {
			s.With = fitting(s.Do, append(s.With, NoUndo))
		}
		if s.Fates = g.fates(t, s); s.cutOffInCall() {
			s.With = fitting(s.Do, append(s.With, Lengthy))
		}
		if slices.Contains(g.on[asBlock], s.Do) {
			s.Steps = rapid.SliceOfN(g.step(append(slices.Clone(inside), s.Do)), 1, 4).Draw(t, "steps")
		}
		return s
	})
}

func (g Generator) scene(number int, scene Feature) *rapid.Generator[Program] {
	parts := sceneParts[scene]
	on := func(all features) features {
		return slices.DeleteFunc(slices.Clone(all), func(f Feature) bool { return slices.Contains(g.off, f) })
	}
	options := func(t *rapid.T, from features) (with features) {
		for i, f := range on(from) {
			if heads(t, min(1+i/2, 3)) {
				with = append(with, f)
			}
		}
		return with
	}
	step := rapid.Custom(func(t *rapid.T) Step {
		s := Step{Do: rapid.SampledFrom(on(parts.kinds)).Draw(t, "kind"), With: options(t, parts.options)}
		if s.Fates = g.fates(t, s); s.cutOffInCall() {
			s.With = append(s.With, Lengthy)
		}
		return s
	})
	return rapid.Custom(func(t *rapid.T) Program {
		return Program{Number: number, Scene: scene, With: options(t, parts.whole),
			Steps: rapid.SliceOfN(step, 2, 6).Draw(t, "steps"), Then: repairs(t, on(parts.repairs))}
	})
}

// heads throws coins, and reports whether all have come up heads.
func heads(t *rapid.T, coins int) bool {
	return !slices.Contains(rapid.SliceOfN(rapid.Bool(), coins, coins).Draw(t, "option"), false)
}

// cutOffInCall reports whether the host of a step is cut off before the effect. That matters most if the call is long.
func (s Step) cutOffInCall() bool {
	return slices.ContainsFunc(s.Fates, func(f Fate) bool { return f.Do == CutOff && f.At == Began })
}

func (g Generator) options(t *rapid.T, kind Feature) features {
	most := 6
	if g.guarded { // it has the frequent ones besides
		most = 2
	}
	return fitting(kind, some(t, g.on[asOption], most, func(_ *rapid.T, f Feature) Feature { return f }))
}

func (g Generator) fates(t *rapid.T, s Step) []Fate {
	return some(t, g.on[asFate], 1, func(t *rapid.T, f Feature) Fate {
		moments := []Moment{Reached, Passed}
		if s.has(activities...) || s.has(operations...) {
			moments = []Moment{Acted, Reached, Passed, Began, Undone}
		} else if s.has(RunAndRaise, RunAndUpdate, Raise, Start, Write) {
			moments = []Moment{Acted, Sent, Reached, Passed, Began}
		}
		if f == CutOff && slices.Contains(moments, Began) {
			moments = append([]Moment{Began, Began}, moments...)
		}
		if g.guarded || g.reruns != nil {
			moments = append([]Moment{Rewound, Decided, Again}, moments...)
		}
		return Fate{f, rapid.SampledFrom(moments).Draw(t, "moment"), rapid.IntRange(0, len(delays)-1).Draw(t, "n")}
	})
}

func repairs(t *rapid.T, from features) []Repair {
	return some(t, from, 3, func(t *rapid.T, f Feature) Repair {
		if back := rapid.IntRange(0, 9).Draw(t, "back"); f == Fork || f == ForkRedo || f == RewindFrom {
			return Repair{f, back}
		}
		return Repair{Do: f}
	})
}

// some draws up to most features, and makes a value of each.
func some[T any](t *rapid.T, from []Feature, most int, value func(*rapid.T, Feature) T) []T {
	if len(from) == 0 {
		return nil
	}
	one := rapid.Custom(func(t *rapid.T) T { return value(t, rapid.SampledFrom(from).Draw(t, "feature")) })
	return rapid.SliceOfN(one, 0, most).Draw(t, "features")
}

// fitting returns those of the options that a step of the kind can have together.
func fitting(kind Feature, options []Feature) (fit []Feature) {
	for _, row := range catalog {
		for _, f := range row.all {
			if slices.Contains(options, f) && kind != Continue && (row.on == nil || slices.Contains(row.on, kind)) && !overlap(row.without, options) {
				fit = append(fit, f)
			}
		}
	}
	return fit
}
