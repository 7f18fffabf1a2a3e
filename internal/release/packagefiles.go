package main

import (
	"bytes"
	"compress/gzip"
	"embed"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"
)

//go:embed packaging
var packaging embed.FS

// packagingFile returns a file of the directory packaging, which the compiler has embedded.
func packagingFile(name string) []byte {
	data, err := fs.ReadFile(packaging, "packaging/"+name)
	if err != nil {
		panic(err)
	}
	return data
}

// A linuxPackage is made from the members of an archive. As .deb and .rpm it has the same files.
type linuxPackage struct {
	name, description string
	programs          []string
	monitoring        []string // files in configs
	// node is set if the package has the node's units. The others are examples for clients.
	node bool
}

var linuxPackages = []linuxPackage{
	{
		name: "tae-node",
		description: "Node of a threshold encryption cluster\n" +
			"Any t of a cluster's n nodes jointly encrypt, decrypt and rotate keys, and no\n" +
			"fewer can. This package has the node, its service and the shipping of backups\n" +
			"and audit logs.",
		programs:   []string{"tae-node"},
		monitoring: []string{"prometheus/alerts.yaml", "prometheus/client-alerts.yaml", "grafana/tae.json"},
		node:       true,
	},
	{
		name: "tae-client",
		description: "Client of a threshold encryption cluster\n" +
			"Any t of a cluster's n nodes jointly encrypt, decrypt and rotate keys, and no\n" +
			"fewer can. This package has the client, its agent and the Kubernetes plugin.",
		programs:   []string{"tae-client", "tae-kms"},
		monitoring: []string{"prometheus/client-alerts.yaml"},
	},
}

const unitDir = "usr/lib/systemd/system/"

// shippingScripts belong to the node, with the units of the same names.
var shippingScripts = []string{"tae-backup-ship", "tae-audit-ship"}

func (p linuxPackage) dataDir() string { return "usr/share/" + p.name + "/" }
func (p linuxPackage) docDir() string  { return "usr/share/doc/" + p.name + "/" }

// files returns the package's files, with names relative to the root directory. Links
// that leave the manual lead to the repository at commit.
func (p linuxPackage) files(archived []member, commit string) ([]member, error) {
	files := []member{
		{p.docDir() + "copyright", plain, packagingFile("copyright")},
		{"usr/share/lintian/overrides/" + p.name, plain, packagingFile("lintian-overrides")},
		{"etc/needrestart/conf.d/" + p.name + ".conf", plain, packagingFile(p.name + ".needrestart")},
	}
	for _, m := range archived {
		if path.Ext(m.name) == ".md" {
			m.data = linkToSource(m.name, m.data, manual, commit)
		}
		placed, err := p.place(m)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", m.name, err)
		}
		files = append(files, placed...)
	}
	for _, program := range p.programs {
		if !slices.ContainsFunc(files, func(m member) bool { return m.name == "usr/bin/"+program }) {
			return nil, fmt.Errorf("%s is missing", program)
		}
	}
	return files, nil
}

// place returns what a member of the archive becomes in the package, which may be nothing.
func (p linuxPackage) place(m member) ([]member, error) {
	as := func(name string) []member { return []member{{name, m.mode, m.data}} }
	top, rest, _ := strings.Cut(m.name, "/")
	base := path.Base(m.name)
	switch {
	case top == "configs" && unitName.MatchString(rest):
		return p.placeUnit(rest, m.data)
	case top == "configs" && slices.Contains(shippingScripts, rest) && p.node:
		return as("usr/bin/" + rest), nil
	case top == "configs" && slices.Contains(p.monitoring, rest):
		return as(p.dataDir() + rest), nil
	case top == "configs":
		return nil, nil
	case top != "bin" && top != "share":
		return as(p.docDir() + m.name), nil
	case !p.hasProgramOf(base), strings.HasPrefix(rest, "powershell/"):
		return nil, nil
	case strings.HasPrefix(rest, "man/"):
		page, err := compress(m.data)
		return []member{{"usr/" + m.name + ".gz", m.mode, page}}, err
	case strings.HasPrefix(rest, "zsh/"): // Debian's zsh looks elsewhere
		return append(as("usr/"+m.name), as("usr/share/zsh/vendor-completions/"+base)...), nil
	}
	return as("usr/" + m.name), nil
}

// hasProgramOf reports whether a program, a manual page or a completion belongs to the package.
func (p linuxPackage) hasProgramOf(file string) bool {
	return slices.ContainsFunc(p.programs, func(program string) bool {
		return strings.HasPrefix(strings.TrimPrefix(file, "_"), program)
	})
}

var (
	unitName   = regexp.MustCompile(`^[^/]+\.(service|socket|timer|path)$`)
	unitHeader = regexp.MustCompile(`\A(#.*\n)*`)
)

// notifyingUnits have Type=exec in configs, where they may run a program that does not notify.
var notifyingUnits = []string{"tae-node.service", "tae-agent.service"}

func (p linuxPackage) placeUnit(name string, data []byte) ([]member, error) {
	if ofNode := name == "tae-node.service" || slices.Contains(shippingScripts, strings.TrimSuffix(name, path.Ext(name))); ofNode != p.node {
		return nil, nil
	}
	text := strings.ReplaceAll(string(data), "/usr/local/bin", "/usr/bin")
	if slices.Contains(notifyingUnits, name) {
		before, after, found := strings.Cut(text, "\nType=exec\n")
		if !found {
			return nil, errors.New("it has no line Type=exec to replace")
		}
		text = before + "\nType=notify\n" + after
	}
	if !p.node {
		return []member{{p.dataDir() + "systemd/" + name, plain, []byte(text)}}, nil
	}
	header := "# An upgrade replaces this file. Put changes into a drop-in: systemctl edit " + name + "\n"
	return []member{{unitDir + name, plain, []byte(unitHeader.ReplaceAllLiteralString(text, header))}}, nil
}

// scripts returns the package's scripts by nfpm's names for them.
func (p linuxPackage) scripts(files []member) map[string][]byte {
	if !p.node {
		return map[string][]byte{"postinstall": slices.Concat(packagingFile("shadows.sh"), packagingFile("client-postinstall.sh"))}
	}
	var units []string
	for _, m := range files {
		if name, isUnit := strings.CutPrefix(m.name, unitDir); isUnit {
			units = append(units, name)
		}
	}
	script := func(name string) []byte {
		return bytes.ReplaceAll(packagingFile(name), []byte("@UNITS@"), []byte(strings.Join(units, " ")))
	}
	return map[string][]byte{
		"postinstall": slices.Concat(script("shadows.sh"), script("node-postinstall.sh")),
		"preremove":   script("node-preremove.sh"),
		"postremove":  script("node-postremove.sh"),
	}
}

func compress(data []byte) ([]byte, error) {
	var packed bytes.Buffer
	w, err := gzip.NewWriterLevel(&packed, gzip.BestCompression)
	if err != nil {
		return nil, err
	}
	_, err = w.Write(data)
	err = errors.Join(err, w.Close())
	return packed.Bytes(), err
}
