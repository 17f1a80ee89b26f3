package opschema

import (
	"encoding/json"
	"flag"
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/jsonschema-go/jsonschema"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/internal/testing/filled"
)

var rewrite = flag.Bool("rewrite", false, "write comments.json")

func messages() (all []reflect.Type) {
	for _, op := range api.Operations() {
		all = append(all, op.Request, op.Answer)
	}
	return all
}

// Here a schema allows no further fields, so it must have all that JSON writes.
func TestEmptyAndFullMessagesFitTheirSchemas(t *testing.T) {
	for _, message := range messages() {
		s := Of(message)
		for _, object := range append(slices.Collect(maps.Values(s.Defs)), s) {
			object.AdditionalProperties = &jsonschema.Schema{Not: &jsonschema.Schema{}}
		}
		resolved, err := s.Resolve(nil)
		if err != nil {
			t.Fatalf("%v: %v", message, err)
		}
		for _, value := range []any{reflect.Zero(message).Interface(), filled.Value(t, message)} {
			var decoded any
			text, err := api.Encode(value)
			if err == nil {
				err = json.Unmarshal(text, &decoded)
			}
			if err == nil {
				err = resolved.Validate(decoded)
			}
			if err != nil {
				t.Errorf("%v: %v", message, err)
			}
		}
	}
}

func TestSchemaOfAStart(t *testing.T) {
	s := Of(api.Start.Request)
	if !slices.Equal(s.Required, []string{"name"}) || s.Properties["input"].Type != "" || s.Properties["startAt"].Format != "date-time" {
		t.Errorf("got %+v", s)
	}
	if got := s.Properties["replaceExisting"].Items.Enum; len(got) != 8 || !slices.Contains(got, any("Failed")) {
		t.Errorf("the statuses are %q", got)
	}
	if got := s.Properties["queueKey"].Description; !*rewrite && got != "queueKey is its key in the queue." {
		t.Errorf("the description is %q", got)
	}
}

func TestCommentsAreThoseOfTheSource(t *testing.T) {
	found := source{comments: map[string]string{}, read: map[string]bool{}, seen: map[reflect.Type]bool{}, wanted: map[string]string{}}
	for _, message := range messages() {
		found.add(t, message)
	}
	if *rewrite {
		text, _ := json.MarshalIndent(found.wanted, "", "") // texts always have a JSON form
		if err := os.WriteFile("comments.json", append(text, '\n'), 0o644); err != nil {
			t.Fatal(err)
		}
	} else if !maps.Equal(found.wanted, comments()) {
		t.Error("comments.json is out of date; run: go test ./internal/opschema -rewrite")
	}
}

// source finds the doc comments of types.
type source struct {
	read     map[string]bool // packages
	comments map[string]string
	seen     map[reflect.Type]bool
	wanted   map[string]string
}

// add takes the comments of a type, and of all that it leads to.
func (s source) add(t *testing.T, typ reflect.Type) {
	if s.seen[typ] {
		return
	}
	s.seen[typ] = true
	switch typ.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map:
		s.add(t, typ.Elem())
	case reflect.Struct:
		dir, ours := strings.CutPrefix(typ.PkgPath(), "github.com/reprise-run/reprise/")
		if !ours {
			return
		}
		s.readPackage(t, dir)
		name, renames := nameOf(typ), map[string]string{}
		for f := range typ.Fields() {
			if tag, _, _ := strings.Cut(f.Tag.Get("json"), ","); tag != "-" && f.IsExported() {
				renames[f.Name] = tag
				s.add(t, f.Type)
			}
		}
		s.want(name, s.comments[name], nil)
		for field := range renames {
			s.want(name+"."+field, s.comments[name+"."+field], renames)
		}
	}
}

var (
	docLink   = regexp.MustCompile(`\[([\w.]+)\]`)
	firstWord = regexp.MustCompile(`^\w+`)
)

// want keeps a comment as one line without the marks of links. That of a field begins with its name in JSON.
func (s source) want(key, comment string, renames map[string]string) {
	text := docLink.ReplaceAllString(strings.Join(strings.Fields(comment), " "), "$1")
	if first := firstWord.FindString(text); renames[first] != "" {
		text = renames[first] + text[len(first):]
	}
	if text != "" {
		s.wanted[key] = text
	}
}

func (s source) readPackage(t *testing.T, dir string) {
	if s.read[dir] {
		return
	}
	s.read[dir] = true
	files, _ := filepath.Glob(filepath.Join("..", "..", dir, "*.go")) // the pattern is valid
	for _, file := range files {
		parsed, err := parser.ParseFile(token.NewFileSet(), file, nil, parser.ParseComments|parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		for _, d := range parsed.Decls {
			if d, ok := d.(*ast.GenDecl); ok && d.Tok == token.TYPE {
				for _, spec := range d.Specs {
					s.readType(parsed.Name.Name, d, spec.(*ast.TypeSpec))
				}
			}
		}
	}
}

func (s source) readType(pkg string, d *ast.GenDecl, spec *ast.TypeSpec) {
	name := pkg + "." + spec.Name.Name
	s.comments[name] = d.Doc.Text() + spec.Doc.Text()
	if fields, ok := spec.Type.(*ast.StructType); ok {
		for _, f := range fields.Fields.List {
			for _, field := range f.Names {
				s.comments[name+"."+field.Name] = f.Doc.Text() + f.Comment.Text()
			}
		}
	}
}
