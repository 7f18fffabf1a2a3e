package main

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// packagedFiles returns the files of each package by name, from the real configs and stand-ins
// for the rest.
func packagedFiles(t *testing.T) map[string]map[string]string {
	var archived []member
	for _, name := range []string{"bin/tae-node", "bin/tae-client", "bin/tae-kms", "LICENSE", "share/man/man1/tae-node-run.1", "share/zsh/site-functions/_tae-client"} {
		archived = append(archived, member{name, plain, nil})
	}
	configs, err := filepath.Glob("../../configs/tae-*")
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range append(configs, "../../configs/prometheus/alerts.yaml") {
		data, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		archived = append(archived, member{strings.TrimPrefix(filepath.ToSlash(file), "../../"), plain, data})
	}
	all := map[string]map[string]string{}
	for _, p := range linuxPackages {
		files, err := p.files(archived, "abc")
		if err != nil {
			t.Fatal(err)
		}
		all[p.name] = map[string]string{}
		for _, m := range files {
			all[p.name][m.name] = string(m.data)
		}
	}
	return all
}

func TestPackagedFiles(t *testing.T) {
	all := packagedFiles(t)
	for name, files := range map[string][]string{
		"tae-node": {"usr/bin/tae-node", "usr/bin/tae-backup-ship", "usr/share/man/man1/tae-node-run.1.gz", "usr/share/doc/tae-node/LICENSE",
			unitDir + "tae-node.service", unitDir + "tae-backup-ship.timer", "usr/bin/tae-audit-ship", unitDir + "tae-audit-ship.service",
			unitDir + "tae-audit-ship.timer", "usr/share/tae-node/prometheus/alerts.yaml"},
		"tae-client": {"usr/bin/tae-client", "usr/bin/tae-kms", "usr/share/zsh/vendor-completions/_tae-client", "usr/share/tae-client/systemd/tae-rotate.service",
			"usr/share/tae-client/systemd/tae-agent.service", "usr/share/tae-client/systemd/tae-agent.socket", "etc/needrestart/conf.d/tae-client.conf"},
	} {
		for _, file := range files {
			if _, found := all[name][file]; !found {
				t.Errorf("%s lacks %s", name, file)
			}
		}
	}
	for file := range all["tae-node"] {
		if _, found := all["tae-client"][file]; found {
			t.Errorf("both packages have %s, so no machine can install both", file)
		}
		if strings.HasPrefix(file, "var/") || strings.HasPrefix(file, "etc/tae") {
			t.Errorf("a package manager would reset or delete %s", file)
		}
	}
}

func TestPackagedUnits(t *testing.T) {
	all := packagedFiles(t)
	for name, files := range all {
		for file, text := range files {
			if !strings.HasSuffix(file, ".service") {
				continue
			}
			if !strings.Contains(text, "\nExecStart=/usr/bin/") || strings.Contains(text, "/usr/local") {
				t.Errorf("%s does not run the package's program", file)
			}
			isActive, runsAsNode := strings.HasPrefix(file, unitDir), regexp.MustCompile(`(?m)^(User|Group)=tae$`).MatchString(text)
			if ofNode := name == "tae-node"; isActive != ofNode || runsAsNode != ofNode {
				t.Errorf("%s of %s: known to systemd: %v, runs as the node's user: %v", file, name, isActive, runsAsNode)
			}
		}
	}
	for _, text := range []string{all["tae-node"][unitDir+"tae-node.service"], all["tae-client"]["usr/share/tae-client/systemd/tae-agent.service"]} {
		if !strings.Contains(text, "\nType=notify\n") {
			t.Errorf("systemd would not wait until this serves:\n%s", text)
		}
	}
}

func TestPackageVersion(t *testing.T) {
	for version, want := range map[string]string{
		"v0.6.0":                               "0.6.0",
		"v0.6.1-0.20261226203000-0123456789ab": "0.6.1~0.20261226203000.0123456789ab",
		"devel":                                "0.0.0~devel",
	} {
		if got := packageVersion(version); got != want {
			t.Errorf("%s: got %s, want %s", version, got, want)
		}
	}
}
