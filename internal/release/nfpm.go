package main

import (
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"
)

// nfpmConfig has the part of nfpm's configuration that the packages use.
type nfpmConfig struct {
	Name            string
	Arch            string
	Version         string
	VersionSchema   string `yaml:"version_schema"`
	Release         string
	Section         string
	Priority        string
	Maintainer      string
	Description     string
	Homepage        string
	License         string
	MTime           time.Time
	DisableGlobbing bool `yaml:"disable_globbing"`
	Depends         []string
	Recommends      []string
	Contents        []nfpmContent
	Scripts         map[string]string
	RPM             struct {
		BuildHost string
		Requires  struct{ Post []string }
	}
}

type nfpmContent struct {
	Src      string `yaml:",omitempty"`
	Dst      string
	Type     string       `yaml:",omitempty"`
	FileInfo nfpmFileInfo `yaml:"file_info"`
}

type nfpmFileInfo struct {
	Mode  fs.FileMode
	MTime time.Time
}

// packageVersion turns Go's version into one that dpkg and rpm sort alike: a build from before a
// release comes before it.
func packageVersion(version string) string {
	number, numbered := strings.CutPrefix(version, "v")
	if !numbered {
		number = "0.0.0-" + version
	}
	return strings.ReplaceAll(strings.Replace(number, "-", "~", 1), "-", ".")
}

// write writes the package to out, as .deb and .rpm.
func (p linuxPackage) write(b build, archived []member, out string) error {
	commit, err := headCommit()
	if err != nil {
		return err
	}
	files, err := p.files(archived, commit)
	if err != nil {
		return err
	}
	stage, err := os.MkdirTemp("", "tae-package-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(stage)
	config := nfpmConfig{
		Name: p.name, Arch: b.arch, Version: packageVersion(b.version), VersionSchema: "none", Release: "1",
		Section: "admin", Priority: "optional", Description: p.description, License: "Apache-2.0",
		Maintainer: "tae maintainers <maintainers@users.noreply.tae.example>",
		Homepage:   "https://github.com/tae/tae",
		MTime:      b.committed, DisableGlobbing: true, Scripts: map[string]string{},
	}
	config.RPM.BuildHost = "localhost" // by default that of the builder
	if p.node {
		config.Recommends = []string{"rclone"}
	}
	if config.Contents, err = p.stageFiles(stage, files, b.committed); err != nil {
		return err
	}
	for name, script := range p.scripts(files) {
		config.Scripts[name] = filepath.Join(stage, name)
		if err := os.WriteFile(config.Scripts[name], script, plain); err != nil {
			return err
		}
	}

	target := filepath.Join(out, fmt.Sprintf("%s-%s-%s-%s", p.name, b.version, b.os, b.arch))
	if err := runNFPM(p.forRPM(config), stage, target+".rpm"); err != nil {
		return err
	}
	if p.node {
		config.Depends = []string{"passwd"} // Debian's package of useradd
	}
	return runNFPM(config, stage, target+".deb")
}

// forRPM adds what Debian takes for granted: that there is a shell, and which files are documents.
func (p linuxPackage) forRPM(config nfpmConfig) nfpmConfig {
	config.Depends = []string{"/bin/sh"}
	config.RPM.Requires.Post = []string{"/bin/sh"}
	if p.node {
		config.RPM.Requires.Post = append(config.RPM.Requires.Post, "/usr/sbin/useradd")
	}
	config.Contents = slices.Clone(config.Contents)
	for i, file := range config.Contents {
		if file.Type == "" {
			config.Contents[i].Type = p.rpmType(strings.TrimPrefix(file.Dst, "/"))
		}
	}
	return config
}

// rpmType returns nfpm's type of a file. rpm --excludedocs omits documents, but keeps licences.
func (p linuxPackage) rpmType(name string) string {
	doc, inDocDir := strings.CutPrefix(name, p.docDir())
	switch {
	case inDocDir && (doc == "LICENSE" || doc == "copyright" || strings.HasPrefix(doc, "licenses/")):
		return "license"
	case inDocDir, strings.HasPrefix(name, "usr/share/man/"):
		return "doc"
	}
	return ""
}

// stageFiles writes files to where nfpm reads them. It also lists the package's own directories,
// which rpm would otherwise leave behind.
func (p linuxPackage) stageFiles(stage string, files []member, modified time.Time) ([]nfpmContent, error) {
	var contents []nfpmContent
	listed := map[string]bool{}
	isOwn := func(dir string) bool {
		return strings.HasPrefix(dir+"/", p.docDir()) || strings.HasPrefix(dir+"/", p.dataDir())
	}
	for i, m := range files {
		file := nfpmContent{Src: filepath.Join(stage, fmt.Sprint(i)), Dst: "/" + m.name, FileInfo: nfpmFileInfo{m.mode, modified}}
		if strings.HasPrefix(m.name, "etc/") {
			file.Type = "config|noreplace"
		}
		if err := os.WriteFile(file.Src, m.data, plain); err != nil {
			return nil, err
		}
		var dirs []nfpmContent
		for dir := path.Dir(m.name); isOwn(dir) && !listed[dir]; dir = path.Dir(dir) {
			listed[dir] = true
			dirs = append(dirs, nfpmContent{Dst: "/" + dir, Type: "dir", FileInfo: nfpmFileInfo{executable, modified}})
		}
		contents = append(append(contents, dirs...), file)
	}
	return contents, nil
}

// runNFPM writes target, in the format of its extension.
func runNFPM(config nfpmConfig, stage, target string) error {
	text, err := yaml.Marshal(config)
	if err != nil {
		return err
	}
	file := filepath.Join(stage, "nfpm.yaml")
	if err := os.WriteFile(file, text, plain); err != nil {
		return err
	}
	_, err = output(exec.Command("go", "tool", "-modfile=.ci/tools/go.mod", "nfpm", "package", "--config", file, "--target", target))
	return err
}
