package main

import (
	"debug/buildinfo"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

var (
	noticeName = regexp.MustCompile(`(?i)^(licen[cs]e|copying|copyright|notice|patents)([-.].*)?$`)
	codeName   = regexp.MustCompile(`\.(go|sh)$`)
)

// licenses returns the notices of Go and of each module that is linked into the programs. Their
// licences require them in a binary distribution.
func licenses(programs []string) ([]member, error) {
	linked, err := linkedModules(programs)
	if err != nil {
		return nil, err
	}
	dirs, err := moduleDirs(linked)
	if err != nil {
		return nil, err
	}
	all, err := goNotices()
	if err != nil {
		return nil, err
	}
	for _, module := range linked {
		found, err := notices(module, os.DirFS(dirs[module]))
		if err != nil {
			return nil, fmt.Errorf("%s: %w", module, err)
		}
		all = append(all, found...)
	}
	return all, nil
}

// writeLicenses writes our licence and the notices for the programs in dir to out, with the names that they have in an archive.
func writeLicenses(dir, out string) error {
	programs, err := programsIn(dir)
	if err != nil {
		return err
	}
	others, err := licenses(programs)
	if err != nil {
		return err
	}
	own, err := os.ReadFile("LICENSE")
	if err != nil {
		return err
	}

	for _, m := range append(others, member{"LICENSE", plain, own}) {
		file := filepath.Join(out, filepath.FromSlash(m.name))
		if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
			return err
		}
		if err := os.WriteFile(file, m.data, m.mode); err != nil {
			return err
		}
	}
	return nil
}

// linkedModules returns the programs' dependencies as PATH@VERSION, each once.
func linkedModules(programs []string) ([]string, error) {
	var modules []string
	for _, program := range programs {
		info, err := buildinfo.ReadFile(program)
		if err != nil {
			return nil, err
		}
		for _, dep := range info.Deps {
			modules = append(modules, dep.Path+"@"+dep.Version)
		}
	}
	slices.Sort(modules)
	return slices.Compact(modules), nil
}

// moduleDirs finds modules in the module cache. It asks by path alone, which needs no network.
func moduleDirs(modules []string) (map[string]string, error) {
	args := []string{"list", "-m", "-f", "{{.Path}}@{{.Version}} {{.Dir}}"}
	for _, module := range modules {
		modulePath, _, _ := strings.Cut(module, "@")
		args = append(args, modulePath)
	}
	list, err := output(exec.Command("go", args...))
	if err != nil {
		return nil, err
	}
	dirs := map[string]string{}
	for line := range strings.Lines(string(list)) {
		module, dir, _ := strings.Cut(line, " ")
		dirs[module] = strings.TrimSpace(dir)
	}
	for _, module := range modules {
		if dirs[module] == "" {
			return nil, fmt.Errorf("%s is not in go.mod or not in the module cache; build the programs from this tree", module)
		}
	}
	return dirs, nil
}

func goNotices() ([]member, error) {
	root, err := output(exec.Command("go", "env", "GOROOT"))
	if err != nil {
		return nil, err
	}
	source := os.DirFS(strings.TrimSpace(string(root)))
	var found []member
	for _, name := range []string{"LICENSE", "PATENTS"} {
		data, err := fs.ReadFile(source, name)
		if err != nil {
			return nil, fmt.Errorf("%w; build with a toolchain from go.dev, which has this file in GOROOT", err)
		}
		found = append(found, member{"licenses/go/" + name, plain, data})
	}
	return found, nil
}

// notices includes those of subdirectories, where modules keep code that they took from others.
func notices(module string, source fs.FS) ([]member, error) {
	var found []member
	err := fs.WalkDir(source, ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && (entry.Name() == "testdata" || entry.Name() == ".github"):
			return fs.SkipDir
		case entry.IsDir() || !noticeName.MatchString(entry.Name()) || codeName.MatchString(name):
			return nil
		}
		data, err := fs.ReadFile(source, name)
		found = append(found, member{path.Join("licenses", module, name), plain, data})
		return err
	})
	if err == nil && len(found) == 0 {
		return nil, errors.New("it has no licence file, so it cannot be distributed")
	}
	return found, err
}
