package history

import "github.com/reprise-run/reprise/internal/pack"

// PatchApplied decides that the execution follows the code of a patch from here on.
type PatchApplied struct{ Patch string }

// Kind implements Body.
func (*PatchApplied) Kind() Kind { return KindPatchApplied }

func (b *PatchApplied) fields(c *pack.Codec) {
	c.Array(1)
	pack.Text(c, &b.Patch)
}

func (b *PatchApplied) describe(l *line) { l.quoted("", b.Patch) }

// NewestLevel is the format level of this release.
const NewestLevel = 8
