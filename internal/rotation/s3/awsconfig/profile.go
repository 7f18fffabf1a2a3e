package awsconfig

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"gopkg.in/ini.v1"

	"github.com/tae/tae/internal/textfile"
)

// A profile holds settings by lowercase name. Nested ones are named like s3.endpoint_url.
type profile map[string]string

func loadProfile() (profile, error) {
	config, err := loadFile("AWS_CONFIG_FILE", "config")
	if err != nil {
		return nil, err
	}
	keys, err := loadFile("AWS_SHARED_CREDENTIALS_FILE", "credentials")
	if err != nil {
		return nil, err
	}
	p, name := profile{}, cmp.Or(env("AWS_PROFILE"), "default")
	p.add(config.Section(name))
	p.add(config.Section("profile " + name))
	p.add(keys.Section(name))
	p.add(config.Section("services " + p["services"]))
	if len(p) == 0 && name != "default" {
		return nil, fmt.Errorf("AWS_PROFILE: the AWS config and credentials files have no profile %q", name)
	}
	return p, nil
}

func (p profile) add(section *ini.Section) {
	for _, key := range section.Keys() {
		p[key.Name()] = key.Value()
		for _, line := range key.NestedValues() {
			name, value, _ := strings.Cut(line, "=")
			p[key.Name()+"."+strings.TrimSpace(name)] = strings.TrimSpace(value)
		}
	}
}

// loadFile takes a missing file for an empty one, as the AWS tools do.
func loadFile(variable, base string) (*ini.File, error) {
	path := env(variable)
	if home, err := os.UserHomeDir(); path == "" && err == nil {
		path = filepath.Join(home, ".aws", base)
	}
	text, err := textfile.ReadFile(path, maxFileSize)
	if errors.Is(err, fs.ErrNotExist) {
		return ini.Empty(), nil
	}
	if err != nil {
		return nil, fmt.Errorf("AWS %s file: %w", base, err)
	}
	text = []byte(strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(string(text)))
	file, err := ini.LoadSources(ini.LoadOptions{InsensitiveKeys: true, AllowNestedValues: true, SpaceBeforeInlineComment: true, IgnoreContinuation: true}, text)
	if err != nil { // its text quotes the line, which may hold a secret
		return nil, fmt.Errorf("%s: a line is neither [PROFILE], NAME = VALUE nor a comment", path)
	}
	return file, nil
}
