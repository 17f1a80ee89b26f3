package main

import (
	"io"
	"strings"
)

// progressBar shows progress: on a terminal as a bar, elsewhere as a line for each tenth
// of the work.
type progressBar struct {
	out      io.Writer
	terminal bool
	drawn    bool // a bar is on the current line
	tenths   int  // how many tenths have been printed
	last     step
}

// step is what a progress bar shows.
type step struct {
	done, of int
	text     string
}

func newProgressBar(out io.Writer) progressBar {
	return progressBar{out: out, terminal: showsOnTerminal(out)}
}

const barWidth = 40

// show shows that done parts of all are finished; of is 0 while the number is unknown. The text says
// the same in words.
func (b *progressBar) show(done, of int, text string) {
	if of == 0 {
		return
	}
	if b.terminal {
		now := step{done, of, text}
		if b.drawn && b.last == now {
			return
		}
		b.last = now
		b.draw()
		return
	}
	if tenth := 10 * done / of; tenth >= b.tenths {
		b.tenths = tenth + 1
		printf(b.out, "%3d %%  %s\n", 100*done/of, text)
	}
}

func (b *progressBar) draw() {
	full := barWidth * b.last.done / b.last.of
	clearLine(b.out)
	printf(b.out, "[%s%s] %s", strings.Repeat("█", full), strings.Repeat("·", barWidth-full), b.last.text)
	b.drawn = true
	if b.last.done == b.last.of {
		printf(b.out, "\n")
		b.drawn = false
	}
}

// say prints a line above the bar.
func (b *progressBar) say(format string, args ...any) {
	if b.drawn {
		clearLine(b.out)
	}
	printf(b.out, format+"\n", args...)
	if b.drawn {
		b.draw()
	}
}
