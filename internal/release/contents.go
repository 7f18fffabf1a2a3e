package main

import (
	"bytes"
	"cmp"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// A member is a file of an archive.
type member struct {
	name string // with slashes
	mode fs.FileMode
	data []byte
}

const (
	plain      fs.FileMode = 0o644
	executable fs.FileMode = 0o755
)

// manual is what archives and packages have in one directory. The programs' messages name pages in docs.
var manual = []string{"LICENSE", "README.md", "CHANGELOG.md", "SECURITY.md", "docs"}

// shipped are the tracked files in every archive.
var shipped = append([]string{"configs"}, manual...)

// completionPaths has, by shell, where it looks for a program's completions below a prefix.
var completionPaths = map[string]string{
	"bash":       "share/bash-completion/completions/%s",
	"fish":       "share/fish/vendor_completions.d/%s.fish",
	"powershell": "share/powershell/%s.ps1",
	"zsh":        "share/zsh/site-functions/_%s",
}

// contents returns the members of the archive of some programs, sorted by name.
func contents(programs []string, host string, committed time.Time) ([]member, error) {
	all, err := trackedFiles()
	if err != nil {
		return nil, err
	}
	others, err := licenses(programs)
	if err != nil {
		return nil, err
	}
	all = append(all, others...)
	for _, program := range programs {
		data, err := os.ReadFile(program)
		if err != nil {
			return nil, err
		}
		name := filepath.Base(program)
		native := filepath.Join(host, strings.TrimSuffix(name, ".exe"))
		pages, err := manualPages(native, committed)
		if err != nil {
			return nil, err
		}
		scripts, err := completions(native)
		if err != nil {
			return nil, err
		}
		all = append(all, member{"bin/" + name, executable, data})
		all = slices.Concat(all, pages, scripts)
	}
	slices.SortFunc(all, func(a, b member) int { return cmp.Compare(a.name, b.name) })
	return all, nil
}

// trackedFiles takes names and modes from git. A directory could also hold an ignored file, such
// as a key, and its modes depend on the umask.
func trackedFiles() ([]member, error) {
	list, err := output(exec.Command("git", append([]string{"ls-files", "--stage", "-z", "--error-unmatch"}, shipped...)...))
	if err != nil {
		return nil, err
	}
	commit, err := headCommit()
	if err != nil {
		return nil, err
	}
	var files []member
	for line := range strings.SplitSeq(strings.TrimSuffix(string(list), "\x00"), "\x00") {
		_, name, _ := strings.Cut(line, "\t")
		data, err := os.ReadFile(name)
		if err != nil {
			return nil, err
		}
		if filepath.Ext(name) == ".md" {
			data = linkToSource(name, data, shipped, commit)
		}
		mode := plain
		if strings.HasPrefix(line, "100755 ") {
			mode = executable
		}
		files = append(files, member{name, mode, data})
	}
	return files, nil
}

func headCommit() (string, error) {
	out, err := output(exec.Command("git", "rev-parse", "HEAD"))
	return strings.TrimSpace(string(out)), err
}

func manualPages(program string, committed time.Time) ([]member, error) {
	dir, err := os.MkdirTemp("", "tae-man-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	man := exec.Command(program, "man", dir)
	man.Env = []string{"TZ=UTC", fmt.Sprint("SOURCE_DATE_EPOCH=", committed.Unix())} // and no setting that a default could show
	if _, err := output(man); err != nil {
		return nil, err
	}
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	var pages []member
	for _, entry := range entries {
		data, err := os.ReadFile(filepath.Join(dir, entry.Name()))
		if err != nil {
			return nil, err
		}
		pages = append(pages, member{"share/man/man1/" + entry.Name(), plain, data})
	}
	return pages, nil
}

func completions(program string) ([]member, error) {
	var scripts []member
	for shell, path := range completionPaths {
		script, err := output(exec.Command(program, "completion", shell))
		if err != nil {
			return nil, err
		}
		scripts = append(scripts, member{fmt.Sprintf(path, filepath.Base(program)), plain, script})
	}
	return scripts, nil
}

func output(cmd *exec.Cmd) ([]byte, error) {
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("%s: %w\n%s", cmd, err, &stderr)
	}
	return out, nil
}
