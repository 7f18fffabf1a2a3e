package scenarios

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"reflect"
	"runtime"
	"runtime/debug"
	"strings"
	"testing"

	"github.com/tae/tae/internal/testing/inputs"
	"github.com/tae/tae/internal/testing/transparent"
)

// Main is the TestMain of the packages below this one. It gives all tests but withRealGroups to a
// second build with transparent groups, because real ones would take half of the time. A run that
// selects tests, or is instrumented, uses real groups throughout.
//
// Each ceremony runs once with real groups. The file that calls Main must be left out of the second
// build, whose tag is transparent.
func Main(m *testing.M, withRealGroups ...func(*testing.T)) {
	flag.Parse()
	if selectsTests() || instrumented() {
		m.Run()
		return
	}
	kept := patternOf(withRealGroups)
	if err := flag.Set("test.run", kept); err != nil {
		panic(err)
	}
	os.Exit(inputs.Run(func() int {
		code := m.Run()
		// This comes last because it overwrites the list of inputs by which go test caches the result.
		if err := runTransparent(append(os.Args[1:], "-test.skip="+kept)); err != nil {
			fmt.Println("with transparent groups:", err)
			return 1
		}
		return code
	}))
}

func selectsTests() bool {
	for _, name := range []string{"run", "skip", "list", "bench", "fuzz"} {
		if flag.Lookup("test."+name).Value.String() != "" {
			return true
		}
	}
	return false
}

// instrumented reports whether this build has settings that the second one would lack.
func instrumented() bool {
	info, ok := debug.ReadBuildInfo()
	if !ok || testing.CoverMode() != "" {
		return true
	}
	for _, setting := range info.Settings {
		switch setting.Key {
		case "-race", "-msan", "-asan":
			return true
		case "-tags":
			if setting.Value != "system" {
				return true
			}
		case "-gcflags":
			// The second build inherits GOFLAGS.
			if !strings.Contains(os.Getenv("GOFLAGS"), "-gcflags="+setting.Value) {
				return true
			}
		}
	}
	return false
}

// patternOf returns the value of -run that selects exactly these tests.
func patternOf(tests []func(*testing.T)) string {
	var names []string
	for _, test := range tests {
		qualified := runtime.FuncForPC(reflect.ValueOf(test).Pointer()).Name()
		names = append(names, qualified[strings.LastIndex(qualified, ".")+1:])
	}
	return "^(" + strings.Join(names, "|") + ")$"
}

func runTransparent(args []string) error {
	dir, err := os.MkdirTemp("", "tae-scenarios-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	here, err := os.Getwd()
	if err != nil {
		return err
	}
	program, err := transparent.Build("../../../..", here, dir)
	if err != nil {
		return err
	}
	tests := exec.Command(program, args...)
	tests.Stdout, tests.Stderr = os.Stdout, os.Stderr
	return tests.Run()
}
