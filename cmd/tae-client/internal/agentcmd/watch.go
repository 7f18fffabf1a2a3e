package agentcmd

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"

	"github.com/tae/tae/internal/agent"
	"github.com/tae/tae/internal/agent/clientmetrics"
	"github.com/tae/tae/internal/agent/migrate"
	"github.com/tae/tae/internal/base/filewatch"
	"github.com/tae/tae/internal/base/lazyregexp"
	"github.com/tae/tae/internal/base/textfile"
	"github.com/tae/tae/internal/secret"
)

// maxWatchedFile is in bytes, and no less than the limit of any credential's file.
const maxWatchedFile = 4 << 20

// A credentialUser takes new credentials while it serves. *agent.Agent implements it.
type credentialUser interface {
	SetToken(secret.Bytes)
	SetTLS(*tls.Config)
	SetVault(*migrate.Forwarder)
}

// A credential is made of files that are loaded together.
type credential struct {
	name  string // in the log and the metric
	files []string
	read  func() (use func(), err error)
}

// credentials returns those that the flags name.
func (f *agentFlags) credentials(ctx context.Context, user credentialUser, loadToken func(string) (secret.Bytes, error)) (list []credential) {
	if f.token != "" {
		list = append(list, credential{"token", []string{f.token}, func() (func(), error) {
			token, err := loadToken(f.token)
			return func() { user.SetToken(token) }, err
		}})
	}
	if f.tlsCert != "" {
		list = append(list, credential{"tls", []string{f.tlsCert, f.tlsKey}, func() (func(), error) {
			config, err := agent.LoadTLS(f.tlsCert, f.tlsKey)
			return func() { user.SetTLS(config) }, err
		}})
	}
	if f.vault.TokenFile != "" {
		list = append(list, credential{"vault", f.vault.Files(), func() (func(), error) {
			vault, err := f.forwarder(ctx, nil) // the address cannot have changed
			return func() { user.SetVault(vault) }, err
		}})
	}
	return list
}

// watch loads each credential whenever its files change, in the background until ctx ends.
func (f *agentFlags) watch(ctx context.Context, user credentialUser, metrics *clientmetrics.Metrics) {
	setInvalid := metrics.WatchFiles()
	for _, c := range f.credentials(ctx, user, agent.ReadToken) { // a new token would race the tool that replaces the file
		setInvalid(c.name, false)
		load := func(s filewatch.Snapshot) error {
			err := f.load(c, s)
			if !errors.Is(err, filewatch.ErrChanged) {
				setInvalid(c.name, err != nil)
			}
			return err
		}
		report := func(err error) {
			f.cfg.Logger.Error("a watched file cannot be loaded; the previous one stays in use", "file", c.name, "error", err)
		}
		go filewatch.Watcher{Files: c.files, Settle: filewatch.Settle, Load: load, Report: report}.Run(ctx)
	}
}

func (f *agentFlags) load(c credential, s filewatch.Snapshot) error {
	f.reloading.Lock()
	defer f.reloading.Unlock()
	var use func()
	err := s.Read(func() (err error) {
		if use, err = c.read(); err != nil {
			return err
		}
		return checkWholePEM(c.files)
	})
	if err != nil {
		return err
	}
	use()
	f.cfg.Logger.Info("watched file loaded", "file", c.name)
	return nil
}

var pemEnd = lazyregexp.New(`-----END [^-]+-----`)

// checkWholePEM refuses a chain that ends within a certificate, which crypto/tls would omit in silence.
func checkWholePEM(files []string) error {
	for _, file := range files {
		text, err := textfile.ReadFile(file, maxWatchedFile)
		if err != nil {
			return err
		}
		cut := bytes.Count(text, []byte("-----BEGIN ")) > len(pemEnd().FindAllIndex(text, -1))
		clear(text)
		if cut {
			return fmt.Errorf("%s %w: its last PEM block has no end", file, filewatch.ErrUnfinished)
		}
	}
	return nil
}
