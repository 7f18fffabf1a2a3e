package awsconfig

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"gopkg.in/ini.v1"

	"github.com/tae/tae/internal/textfile"
)

// A profile is read here as well as by the SDK, which ignores lines that it does not understand
// and an endpoint_url nested under s3. Either would select Amazon S3 without a word.
type profile struct {
	name         string
	values       map[string]string // by lowercase name; nested ones are named like s3.endpoint_url
	config, keys *sharedFile
}

// A sharedFile is the config or the credentials file.
type sharedFile struct {
	*ini.File
	path      string
	raw, text string // as stored, and as the SDK needs it
}

func loadProfile() (*profile, error) {
	config, err := loadFile("AWS_CONFIG_FILE", "config")
	if err != nil {
		return nil, err
	}
	keys, err := loadFile("AWS_SHARED_CREDENTIALS_FILE", "credentials")
	if err != nil {
		return nil, err
	}
	name := cmp.Or(env("AWS_PROFILE"), "default")
	p := &profile{name, map[string]string{}, config, keys}
	if name != "default" { // the SDK ignores a section without this prefix
		config.text = strings.ReplaceAll(config.text, "["+name+"]", "[profile "+name+"]")
	}
	p.add(config.Section(name))
	p.add(config.Section("profile " + name))
	p.add(keys.Section(name))
	p.add(config.Section("services " + p.values["services"]))
	if len(p.values) == 0 && name != "default" {
		return nil, fmt.Errorf("AWS_PROFILE: the AWS config and credentials files have no profile %q", name)
	}
	if len(p.values) == 0 && os.Getenv("AWS_PROFILE") != "" { // the SDK insists that it exist
		config.text += "\n[default]\n"
	}
	return p, nil
}

func (p *profile) add(section *ini.Section) {
	for _, key := range section.Keys() {
		p.values[key.Name()] = key.Value()
		for _, line := range key.NestedValues() {
			name, value, _ := strings.Cut(line, "=")
			p.values[key.Name()+"."+strings.TrimSpace(name)] = strings.TrimSpace(value)
		}
	}
}

// loadFile takes a missing file for an empty one, as the AWS tools do.
func loadFile(variable, base string) (*sharedFile, error) {
	path := env(variable)
	if home, err := os.UserHomeDir(); path == "" && err == nil {
		path = filepath.Join(home, ".aws", base)
	}
	raw, err := textfile.ReadFileExact(path, maxFileSize)
	var text []byte
	if err == nil || errors.Is(err, fs.ErrNotExist) {
		text, err = textfile.Decode(raw)
	}
	if err != nil {
		return nil, fmt.Errorf("AWS %s file: %w", base, err)
	}
	text = []byte(strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(string(text)))
	file, err := ini.LoadSources(ini.LoadOptions{InsensitiveKeys: true, AllowNestedValues: true, SpaceBeforeInlineComment: true, IgnoreContinuation: true}, text)
	if err != nil { // its text quotes the line, which may hold a secret
		return nil, fmt.Errorf("%s: a line is neither [PROFILE], NAME = VALUE nor a comment", path)
	}
	return &sharedFile{file, path, string(raw), quotedProcess.ReplaceAllStringFunc(string(text), protectQuotes)}, nil
}

var quotedProcess = regexp.MustCompile(`(?mi)^([ \t]*credential_process[ \t]*=[ \t]*)(["'](.*)["'])[ \t]*$`)

// protectQuotes adds a pair for the SDK to strip, which would otherwise break the commands
// "/a b/program" and "program" "argument".
func protectQuotes(line string) string {
	match := quotedProcess.FindStringSubmatch(line)
	name, command, inner := match[1], match[2], match[3]
	if _, err := os.Stat(inner); err != nil && !strings.Contains(inner, command[:1]) {
		return line // the quotes enclose a whole command line
	}
	return name + "'" + command + "'"
}

// forSDK returns the name of a file with the text. The SDK reads only named files in plain
// UTF-8, so others, and pipes, take a private copy until remove is called.
func (f *sharedFile) forSDK() (name string, remove func(), err error) {
	if f.text == "" {
		return os.DevNull, func() {}, nil
	}
	if info, err := os.Stat(f.path); err == nil && info.Mode().IsRegular() && f.text == strings.ReplaceAll(f.raw, "\r\n", "\n") {
		return f.path, func() {}, nil
	}
	temp, err := os.CreateTemp("", "tae-aws-*")
	if err != nil {
		return "", nil, fmt.Errorf("converting %s: %w", f.path, err)
	}
	remove = func() { os.Remove(temp.Name()) }
	_, err = temp.WriteString(f.text)
	if err = errors.Join(err, temp.Close()); err != nil {
		remove()
		return "", nil, fmt.Errorf("converting %s: %w", f.path, err)
	}
	return temp.Name(), remove, nil
}
