package console

import (
	"bytes"
	"embed"
	"fmt"
	"html/template"
	"net/http"
	"strings"
	"time"

	"github.com/tae/tae/internal/base/shellwords"
	"github.com/tae/tae/internal/cli/doctor"
	"github.com/tae/tae/internal/node/admin"
)

var (
	//go:embed templates
	templates embed.FS
	//go:embed static
	static embed.FS
)

var functions = template.FuncMap{
	"join":    strings.Join,
	"split":   strings.Split,
	"abridge": admin.Abridge,
	"count":   count,
	"odd":     func(i int) bool { return i%2 == 1 },
	"utc":     utc,
	"stamp":   stamp,
	"ago":     func(t time.Time) string { return span(time.Since(t)) + " ago" },
	"ageMS":   func(t time.Time) int64 { return time.Since(t).Milliseconds() },
	"spaced":  strings.NewReplacer("_", " ").Replace,
}

// A badge is a state in words. Its level adds a symbol and a colour.
type badge struct {
	Level doctor.Level
	Text  string
}

// The levels beyond those of a check.
const (
	neutral doctor.Level = "neutral"
	notice  doctor.Level = "notice"
)

var unknown = badge{neutral, "unknown"}

func pageHandler[T any](s *Server, name string, build func(*http.Request, snapshot) T) http.HandlerFunc {
	t := template.Must(template.New("layout.html").Funcs(functions).ParseFS(templates, "templates/layout.html", "templates/tasks.html", "templates/"+name+".html"))
	return func(w http.ResponseWriter, r *http.Request) {
		now := s.source.get()
		var page bytes.Buffer
		err := t.Execute(&page, struct {
			Name   string
			Now    snapshot
			Health badge
			Page   T
		}{name, now, health(now), build(r, now)})
		if err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
			return
		}
		w.Header().Set("Content-Type", "text/html; charset=utf-8")
		_, _ = page.WriteTo(w)
	}
}

// maxRows bounds every list on a page.
const maxRows = 100

// An excerpt is the start of a list.
type excerpt[T any] struct {
	Rows    []T
	Omitted int
}

func first[T any](list []T) excerpt[T] {
	n := min(len(list), maxRows)
	return excerpt[T]{list[:n], len(list) - n}
}

func count(n int, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return fmt.Sprint(n, " ", noun)
}

func utc(t time.Time) string { return t.UTC().Format("2006-01-02 15:04:05 UTC") }

func stamp(text string) string {
	if t, err := time.Parse(time.RFC3339, text); err == nil {
		return utc(t)
	}
	return text
}

func span(d time.Duration) string {
	switch {
	case d < 2*time.Minute:
		return fmt.Sprintf("%.0f s", max(d, 0).Seconds())
	case d < 2*time.Hour:
		return fmt.Sprintf("%.0f min", d.Minutes())
	case d < 48*time.Hour:
		return fmt.Sprintf("%.0f h", d.Hours())
	}
	return fmt.Sprintf("%.0f days", d.Hours()/24)
}

// command returns a tae-node command for this node.
func (s *Server) command(args ...string) string {
	return "tae-node " + shellwords.Join(args...) + " --dir " + shellwords.Join(s.dir)
}
