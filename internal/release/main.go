// Command release packs built programs into archives, one for each platform, and for Linux also
// into .deb and .rpm packages. Run it in the root of the repository:
//
//	go run ./internal/release [-packages] -host DIR -o DIR PLATFORM_DIR...
//
// For an image, it writes only the licences of one platform's programs, as files:
//
//	go run ./internal/release -licenses -o DIR PLATFORM_DIR
//
// The result depends only on the programs, their modules and the tracked files, not on the time,
// the user or the umask.
package main

import (
	"debug/buildinfo"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"
)

func main() {
	host := flag.String("host", "", "`DIR` with programs that run here, which write the manual pages and completions")
	out := flag.String("o", "", "`DIR` for the archives")
	withPackages := flag.Bool("packages", false, "also write packages for Linux, with nfpm")
	onlyLicenses := flag.Bool("licenses", false, "write only the licences, as files")
	flag.Parse()
	if *host == "" && !*onlyLicenses || *out == "" || flag.NArg() == 0 {
		flag.Usage()
		os.Exit(2)
	}
	for _, dir := range flag.Args() {
		var err error
		if *onlyLicenses {
			err = writeLicenses(dir, *out)
		} else {
			err = pack(dir, *host, *out, *withPackages)
		}
		if err != nil {
			fmt.Fprintf(os.Stderr, "release: %s: %v\n", dir, err)
			os.Exit(1)
		}
	}
}

// A build is what a program records of its origin.
type build struct {
	version, os, arch string
	committed         time.Time
}

// unknownTime stands for the time of the commit if a program records none. Zip has no earlier one.
var unknownTime = time.Date(1980, time.January, 1, 0, 0, 0, 0, time.UTC)

func readBuild(program string) (build, error) {
	info, err := buildinfo.ReadFile(program)
	if err != nil {
		return build{}, err
	}
	b := build{version: strings.Trim(info.Main.Version, "()"), committed: unknownTime}
	for _, s := range info.Settings {
		switch s.Key {
		case "GOOS":
			b.os = s.Value
		case "GOARCH":
			b.arch = s.Value
		case "vcs.time":
			if b.committed, err = time.Parse(time.RFC3339, s.Value); err != nil {
				return build{}, err
			}
		}
	}
	return b, nil
}

func programsIn(dir string) ([]string, error) {
	programs, err := filepath.Glob(filepath.Join(dir, "tae-*"))
	if err == nil && len(programs) == 0 {
		return nil, errors.New("it holds no programs")
	}
	return programs, err
}

// pack writes the archive of the programs in dir, and their packages.
func pack(dir, host, out string, withPackages bool) error {
	programs, err := programsIn(dir)
	if err != nil {
		return err
	}
	b, err := readBuild(programs[0])
	if err != nil {
		return err
	}
	members, err := contents(programs, host, b.committed)
	if err != nil {
		return err
	}
	if withPackages && b.os == "linux" {
		for _, p := range linuxPackages {
			if err := p.write(b, members, out); err != nil {
				return fmt.Errorf("package %s: %w", p.name, err)
			}
		}
	}
	a := archive{root: fmt.Sprintf("tae-%s-%s-%s", b.version, b.os, b.arch), modified: b.committed, members: members}
	if b.os == "windows" {
		return writeFile(filepath.Join(out, a.root+".zip"), a.writeZip)
	}
	return writeFile(filepath.Join(out, a.root+".tar.gz"), a.writeTarGzip)
}
