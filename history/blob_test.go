package history

import (
	"encoding/base64"
	"maps"
	"strings"
	"testing"
)

func TestBlobNames(t *testing.T) {
	id := NewBlobID(0xabc, [14]byte{13: 7})
	const name = "reprise-blob-0abc0000000000000000000000000007-12"
	if got := id.Name(12); got != name || id.Slot() != 0xabc {
		t.Errorf("the name is %s, in slot %d", got, id.Slot())
	}
	if got, size, err := ParseBlobName(name); got != id || size != 12 || err != nil {
		t.Errorf("parsed %s, %d, %v", got, size, err)
	}
	for _, bad := range []string{
		"", "report.pdf", string(id), string(id) + "12", string(id) + "-012", string(id) + "--1", string(id) + "-+1", id.Name(MaxBlobBytes + 1),
		name + "\n", strings.Replace(name, "0abc", "1abc", 1), strings.Replace(name, "0abc", "0ABC", 1),
	} {
		if _, _, err := ParseBlobName(bad); err == nil {
			t.Errorf("%q counts as a name", bad)
		}
	}
}

func TestBlobsIn(t *testing.T) {
	a, b := NewBlobID(1, [14]byte{1}), NewBlobID(Slots-1, [14]byte{2})
	text := string(a) + `-blob-"reprise-blob-0` + string(b) + string(a[:BlobIDBytes-1]) + " " + string(a)
	want := map[BlobPlace]BlobID{{0, 45}: a, {66, 111}: b, {len(text) - 45, len(text)}: a}
	if got := maps.Collect(BlobsIn([]byte(text))); !maps.Equal(got, want) {
		t.Errorf("found %v; want %v", got, want)
	}
	for before := range blobRunStep {
		if got := BlobList([]byte(strings.Repeat(" ", before) + string(a))); string(got) != string(a) {
			t.Errorf("behind %d bytes, the list is %s", before, got)
		}
	}
	if got := string(BlobList([]byte(text))); got != string(a+b) {
		t.Errorf("the list is %s", got)
	}
}

func TestBlobsInBase64(t *testing.T) {
	id := NewBlobID(7, [14]byte{0xff, 13: 0xff})
	for _, encoding := range []*base64.Encoding{base64.StdEncoding, base64.RawURLEncoding} {
		for before := range 3 * blobRunStep {
			for _, after := range []string{"", "-12", "\xff"} {
				if after == "\xff" && encoding != base64.StdEncoding {
					continue // a name goes on with a dash
				}
				text := encoding.AppendEncode([]byte(`"`), []byte(strings.Repeat("\xff", before)+string(id)+after))
				for cut := range len(text) + 1 {
					var seams BlobSeams
					head, rest := text[:cut], text[cut:]
					seams.Before(head)
					if got := BlobList(head, seams.Before(rest), rest); string(got) != string(id) {
						t.Fatalf("%s and %s name %q", head, rest, got)
					}
					p, isCut := BlobAround(text, cut)
					if isCut != (BlobList(head, rest) == nil) || isCut && string(BlobList(text[p.From:p.To])) != string(id) {
						t.Fatalf("between %s and %s: %v, %t", head, rest, p, isCut)
					}
				}
			}
		}
	}
}
