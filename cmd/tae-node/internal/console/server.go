// Package console serves a read-only web view of one node (docs/operations/monitoring.md). It presents what
// the administration socket and package doctor report, and opens no key file.
package console

import (
	"context"
	"crypto/rand"
	"crypto/subtle"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"path/filepath"
	"time"

	"github.com/tae/tae/internal/cli/doctor"
)

// ErrAddress reports an address on which the console refuses to listen.
var ErrAddress = errors.New("not a loopback address such as 127.0.0.1:7800; use an SSH tunnel for remote access")

const (
	cookieName     = "tae-console"
	securityPolicy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; form-action 'self'; base-uri 'none'; frame-ancestors 'none'"
)

// A credential grants access until the process ends.
type credential string

func (credential) String() string { return "[redacted]" }

func (c credential) matches(text string) bool {
	return subtle.ConstantTimeCompare([]byte(c), []byte(text)) == 1
}

// A Server is the console of one node.
type Server struct {
	dir           string
	listener      net.Listener
	source        source
	token, cookie credential
	// Browsers send a cookie to every port of a host. Scoping it to a random path keeps it
	// from other users' servers on this machine.
	base string
}

// Listen opens the console of the node in dir. software is this program's version. The caller
// must call Serve.
func Listen(addr, dir, software string) (*Server, error) {
	host, port, err := net.SplitHostPort(addr)
	if err != nil || !isLoopback(host) {
		return nil, fmt.Errorf("%.80q is %w", addr, ErrAddress)
	}
	if host == "localhost" {
		host = "127.0.0.1" // whatever the resolver says
	}
	if dir, err = filepath.Abs(dir); err != nil { // copied commands run in another directory
		return nil, err
	}
	s := &Server{dir: dir, token: credential(rand.Text()), cookie: credential(rand.Text()), base: "/" + rand.Text()}
	s.source.observe = func(ctx context.Context) *doctor.Observation { return doctor.Observe(ctx, dir, software, peerWait) }
	s.listener, err = net.Listen("tcp", net.JoinHostPort(host, port))
	return s, err
}

func isLoopback(host string) bool { return host == "localhost" || net.ParseIP(host).IsLoopback() }

// URL returns the address to open, including the access token.
func (s *Server) URL() string {
	return "http://" + s.listener.Addr().String() + "/?token=" + string(s.token)
}

// Serve serves until ctx ends.
func (s *Server) Serve(ctx context.Context) error {
	server := &http.Server{Handler: s.handler(), ReadTimeout: 30 * time.Second, WriteTimeout: time.Minute, MaxHeaderBytes: 64 << 10}
	defer context.AfterFunc(ctx, func() { _ = server.Close() })()
	if err := server.Serve(s.listener); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}

func (s *Server) handler() http.Handler {
	mux := http.NewServeMux()
	at := "GET " + s.base
	mux.Handle(at+"/{$}", pageHandler(s, "overview", s.overview))
	mux.Handle(at+"/keyset", pageHandler(s, "keyset", s.keyset))
	mux.Handle(at+"/clients", pageHandler(s, "clients", s.clients))
	mux.Handle(at+"/audit", pageHandler(s, "audit", s.audit))
	mux.Handle(at+"/static/{file}", http.StripPrefix(s.base, http.FileServerFS(static)))
	return s.guard(mux)
}

func (s *Server) guard(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		h := w.Header()
		h.Set("Content-Security-Policy", securityPolicy)
		h.Set("Cross-Origin-Resource-Policy", "same-origin")
		h.Set("X-Content-Type-Options", "nosniff")
		h.Set("Referrer-Policy", "no-referrer")
		h.Set("Cache-Control", "no-store")
		switch cookie, err := r.Cookie(cookieName); {
		case !isLoopback((&url.URL{Host: r.Host}).Hostname()): // DNS rebinding; a tunnel may change the port
			http.Error(w, "The console is served only as localhost or a loopback address.", http.StatusMisdirectedRequest)
		case s.token.matches(r.URL.Query().Get("token")):
			http.SetCookie(w, &http.Cookie{Name: cookieName, Value: string(s.cookie), Path: s.base + "/", HttpOnly: true, SameSite: http.SameSiteLaxMode})
			http.Redirect(w, r, s.base+"/", http.StatusSeeOther)
		case err != nil || !s.cookie.matches(cookie.Value):
			http.Error(w, "Open the URL that `tae-node console` printed. It changes at every start.", http.StatusForbidden)
		default:
			next.ServeHTTP(w, r)
		}
	})
}
