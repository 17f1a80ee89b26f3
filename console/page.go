package console

import (
	"bytes"
	"embed"
	"fmt"
	"html/template"
	"io/fs"
	"log/slog"
	"net/http"
	"path"
	"strings"
	"sync"
	"time"

	"github.com/cespare/xxhash/v2"
)

//go:embed layout.html plan.html pages assets
var files embed.FS

// templates has the layout with each file of the folder pages, by its name. Such a file defines "title" and
// "main". No function returns [template.HTML], so data can never become markup.
var templates = sync.OnceValue(func() map[string]*template.Template {
	all := map[string]*template.Template{}
	names, _ := fs.Glob(files, "pages/*.html") // the pattern is valid
	for _, name := range names {
		all[strings.TrimSuffix(path.Base(name), ".html")] = template.Must(template.New("layout.html").Funcs(formats).ParseFS(files, "layout.html", "plan.html", name))
	}
	return all
})

// page is what a template gets.
type page struct {
	*visit
	Section string
	Live    bool
	Data    any

	template string
	status   int
	out      *http.ResponseController // nil: the page goes into an event stream
}

// section is a link of the navigation.
type section struct{ Title, Page, Key string }

// Sections returns the navigation.
func (*page) Sections() []section {
	return []section{
		{"Now", "", "1"}, {"Instances", "instances", "2"}, {"Entities", "entities", "3"},
		{"Code", "code", "4"}, {"Schedules", "schedules", "5"}, {"Cluster", "cluster", "6"}, {"Queues", "queues", "7"},
	}
}

// Flush lets the browser show the page so far, before the template reads something slow.
func (p *page) Flush() string {
	if p.out != nil {
		_ = p.out.Flush() // if the server cannot, the page comes as a whole
	}
	return ""
}

// serve writes the whole page.
func (p *page) serve(w http.ResponseWriter) {
	p.out = http.NewResponseController(w)
	_ = p.out.SetWriteDeadline(time.Now().Add(2 * patience)) // not every server has deadlines
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	w.WriteHeader(p.status)
	if err := templates()[p.template].Execute(&visibleMarks{out: w}, p); err != nil {
		if _, gone := fmt.Fprint(w, "The rest of this page could not be rendered."); gone == nil {
			slog.Error("could not render a page of the console", "page", p.template, "error", err)
		}
	}
}

// main returns the part of the page that can change.
func (p *page) main() (string, error) {
	var html strings.Builder
	err := templates()[p.template].ExecuteTemplate(&visibleMarks{out: &html}, "main", p)
	return html.String(), err
}

// serveAsset serves a style sheet, a script or a picture. It reports whether there is one with the name.
func serveAsset(w http.ResponseWriter, r *http.Request, name string) bool {
	content, err := files.ReadFile("assets/" + name)
	if err != nil {
		return false
	}
	w.Header().Set("Cache-Control", "private, no-cache") // any answer may set the cookies of a session
	w.Header().Set("ETag", fmt.Sprintf(`"%x"`, xxhash.Sum64(content)))
	http.ServeContent(w, r, name, time.Time{}, bytes.NewReader(content))
	return true
}
