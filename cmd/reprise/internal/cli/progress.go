package cli

import (
	"io"
	"strings"
)

// ProgressBar shows progress: on a terminal as a bar, elsewhere as a line for each tenth
// of the work.
type ProgressBar struct {
	out      io.Writer
	Terminal bool
	drawn    bool // a bar is on the current line
	tenths   int  // how many tenths have been printed
	last     step
}

// step is what a progress bar shows.
type step struct {
	done, of int
	text     string
}

// NewProgressBar returns a bar that writes to out.
func NewProgressBar(out io.Writer) ProgressBar {
	return ProgressBar{out: out, Terminal: ShowsOnTerminal(out)}
}

const barWidth = 40

// Show shows that done parts of all are finished; of is 0 while the number is unknown. The text says
// the same in words.
func (b *ProgressBar) Show(done, of int, text string) {
	if of == 0 {
		return
	}
	if b.Terminal {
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
		Printf(b.out, "%3d %%  %s\n", 100*done/of, text)
	}
}

func (b *ProgressBar) draw() {
	full := barWidth * b.last.done / b.last.of
	clearLine(b.out)
	Printf(b.out, "[%s%s] %s", strings.Repeat("█", full), strings.Repeat("·", barWidth-full), b.last.text)
	b.drawn = true
	if b.last.done == b.last.of {
		Printf(b.out, "\n")
		b.drawn = false
	}
}

// Say prints a line above the bar.
func (b *ProgressBar) Say(format string, args ...any) {
	if b.drawn {
		clearLine(b.out)
	}
	Printf(b.out, format+"\n", args...)
	if b.drawn {
		b.draw()
	}
}
