package repotest

import (
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

const module = "github.com/tae/tae/"

// allowed maps every package to the packages of this module that its non-test code
// may import. A new package fails the test until it is added: the graph is changed
// on purpose or not at all.
var allowed = map[string]string{
	"client":                         "dprf internal/armor internal/atomicfile internal/bufpool internal/config internal/description internal/format internal/knownkeysets internal/members internal/nodelist internal/p2p internal/repair internal/rights internal/rotation/epochpin internal/secret internal/storemeta internal/textfile protocol sig",
	"client/rotate":                  "client internal/rotation internal/rotation/files internal/rotation/s3 internal/rotation/sources internal/rotation/sql",
	"client/s3store":                 "client internal/retry internal/storemeta",
	"client/sqlstore":                "client internal/sqlcells internal/sqltable",
	"client/transit":                 "client internal/transit",
	"cmd/tae-client":                 "client column compute compute/scalarprod dprf internal/agent internal/armor internal/atomicfile internal/batch internal/bench internal/bench/columns internal/cli internal/columntext internal/config internal/devcluster internal/doctor internal/exit internal/filetree internal/format internal/he internal/he/plan internal/he/wire internal/heapfloor internal/liveclient internal/margin internal/members internal/migrate internal/nbd internal/node/admin internal/nodelist internal/osutil internal/output internal/p2p internal/repair internal/rotation internal/rotation/files internal/rotation/inventory internal/rotation/queue internal/rotation/s3 internal/rotation/sources internal/rotation/sql internal/sqlopen internal/tabular internal/textfile internal/transit internal/units protocol volume",
	"cmd/tae-kms":                    "client internal/cli internal/exit internal/kms internal/liveclient internal/osutil",
	"cmd/tae-node":                   "client dprf internal/audit internal/cli internal/config internal/console internal/devcluster internal/doctor internal/exit internal/node internal/node/admin internal/node/backup internal/node/backupdir internal/node/daemon internal/node/jobs internal/node/policy internal/node/setup internal/node/store internal/node/usage internal/secret internal/storereport internal/textfile internal/units protocol protocol/keygen",
	"column":                         "client column/ope column/pope internal/config internal/labelhash internal/members internal/secret internal/sqlschema internal/sqltable",
	"column/example":                 "client column",
	"column/ope":                     "internal/labelhash internal/secret",
	"column/pope":                    "",
	"compute":                        "client dprf internal/config internal/he internal/he/plan internal/he/wire internal/labelhash internal/members internal/p2p internal/tabular internal/textfile protocol",
	"compute/scalarprod":             "internal/labelhash internal/secret",
	"dprf":                           "dprf/internal/point dprf/internal/xmd dprf/ristretto internal/aesrows internal/labelhash internal/secret",
	"dprf/internal/point":            "",
	"dprf/internal/xmd":              "",
	"dprf/ristretto":                 "dprf/internal/xmd",
	"internal/aesrows":               "",
	"internal/agent":                 "client column internal/atomicfile internal/clientmetrics internal/config internal/liveclient internal/margin internal/members internal/migrate internal/rights internal/secret internal/storereport internal/textfile internal/transit protocol",
	"internal/armor":                 "internal/format internal/textfile protocol",
	"internal/armor/armortest":       "internal/textfile",
	"internal/atomicfile":            "",
	"internal/audit":                 "internal/labelhash internal/plainjson internal/units",
	"internal/batch":                 "client internal/exit internal/plainjson internal/textfile",
	"internal/bench":                 "client compute dprf dprf/ristretto internal/bench/dise internal/bench/dotbench internal/bench/stats internal/config internal/devcluster internal/he internal/he/plan internal/labelhash internal/node/admin internal/node/daemon internal/node/jobs internal/node/policy internal/p2p internal/secret protocol sig/bls uae uae/lattice uae/nested uae/recrypt volume/fast",
	"internal/bench/columns":         "client column column/ope column/pope internal/bench internal/exit internal/sqlopen internal/sqltable",
	"internal/bench/dise":            "dprf dprf/ristretto internal/hashrows internal/labelhash internal/secret",
	"internal/bench/dotbench":        "compute/scalarprod internal/bench/stats",
	"internal/bench/peers":           "internal/bench internal/bench/stats internal/devcluster internal/node/admin",
	"internal/bench/stats":           "",
	"internal/bufpool":               "",
	"internal/cli":                   "internal/config internal/exit internal/units",
	"internal/clientmetrics":         "client internal/liveclient internal/margin",
	"internal/columntext":            "column internal/tabular",
	"internal/config":                "internal/atomicfile internal/labelhash internal/secret internal/textfile internal/units internal/yamledit sig",
	"internal/console":               "internal/audit internal/doctor internal/members internal/node/admin internal/node/setup internal/node/usage",
	"internal/ctrsum":                "",
	"internal/description":           "protocol sig",
	"internal/devcluster":            "dprf internal/cli internal/config internal/disk internal/node internal/node/admin internal/node/backupdir internal/node/daemon internal/node/store protocol",
	"internal/disk":                  "internal/osutil",
	"internal/doctor":                "client internal/audit internal/config internal/disk internal/knownkeysets internal/margin internal/node internal/node/admin internal/node/backup internal/node/backupdir internal/node/daemon internal/node/policy internal/node/store internal/nodelist internal/osutil internal/p2p internal/units protocol",
	"internal/exit":                  "client internal/armor internal/config internal/p2p protocol",
	"internal/filetree":              "client internal/atomicfile internal/cli internal/exit",
	"internal/format":                "internal/labelhash protocol",
	"internal/hashrows":              "",
	"internal/he":                    "internal/labelhash internal/secret",
	"internal/he/plan":               "internal/he internal/labelhash protocol sig",
	"internal/he/wire":               "internal/format internal/he internal/he/plan internal/labelhash protocol sig",
	"internal/heapfloor":             "",
	"internal/interop":               "", // a module of its own
	"internal/kms":                   "client internal/clientmetrics internal/liveclient",
	"internal/knownkeysets":          "internal/atomicfile internal/config internal/labelhash internal/osutil internal/textfile protocol",
	"internal/labelhash":             "",
	"internal/liveclient":            "client",
	"internal/margin":                "client internal/rights protocol",
	"internal/members":               "protocol sig",
	"internal/migrate":               "client internal/config internal/exit internal/labelhash internal/members internal/retry internal/secret internal/sqlcells internal/textfile internal/transit",
	"internal/nbd":                   "",
	"internal/nbd/nbdtest":           "",
	"internal/node":                  "internal/audit internal/config internal/description internal/node/admin internal/node/backupdir internal/node/keysets internal/node/ledger internal/node/peer internal/node/policy internal/node/recall internal/node/retire internal/node/store internal/node/usage internal/nodelist internal/osutil internal/rights internal/storereport internal/units protocol",
	"internal/node/admin":            "dprf internal/node/usage internal/secret internal/storereport protocol",
	"internal/node/backup":           "internal/config internal/disk internal/labelhash internal/node/admin internal/node/lifecycle internal/node/peer internal/node/store internal/secret protocol protocol/keygen",
	"internal/node/backupdir":        "internal/atomicfile internal/config internal/disk internal/labelhash internal/node/admin internal/node/backup internal/node/lifecycle internal/node/store internal/secret internal/textfile protocol protocol/keygen sig",
	"internal/node/daemon":           "internal/atomicfile internal/audit internal/config internal/disk internal/heapfloor internal/node internal/node/admin internal/node/backup internal/node/backupdir internal/node/keysets internal/node/peer internal/node/policy internal/node/store internal/osutil internal/p2p internal/secret internal/units protocol",
	"internal/node/jobs":             "internal/audit internal/he internal/he/plan internal/he/wire internal/node internal/node/peer internal/node/policy protocol",
	"internal/node/keysets":          "dprf internal/node/admin internal/node/ledger internal/node/lifecycle internal/node/peer internal/node/store internal/secret protocol protocol/dkg protocol/keygen",
	"internal/node/ledger":           "internal/disk internal/node/peer internal/node/store protocol",
	"internal/node/lifecycle":        "internal/node/admin protocol protocol/keygen",
	"internal/node/peer":             "internal/config internal/labelhash internal/node/admin internal/secret protocol protocol/keygen",
	"internal/node/policy":           "internal/config internal/labelhash internal/node/admin protocol",
	"internal/node/recall":           "dprf internal/config internal/description internal/node/admin internal/node/backupdir internal/node/store protocol protocol/keygen",
	"internal/node/retire":           "internal/config internal/disk internal/labelhash internal/node/admin internal/node/keysets internal/node/peer internal/node/store internal/node/usage internal/secret internal/storereport internal/units protocol",
	"internal/node/setup":            "internal/atomicfile internal/config internal/disk internal/node/admin internal/node/backupdir internal/node/daemon internal/node/policy internal/node/recall internal/node/retire internal/node/store internal/p2p internal/secret protocol/keygen",
	"internal/node/store":            "internal/config internal/disk internal/labelhash internal/secret protocol protocol/keygen",
	"internal/node/usage":            "internal/node/store internal/secret protocol",
	"internal/nodelist":              "internal/atomicfile internal/config internal/labelhash internal/textfile protocol sig",
	"internal/osutil":                "",
	"internal/output":                "internal/atomicfile internal/cli internal/exit",
	"internal/p2p":                   "internal/bufpool",
	"internal/plainjson":             "",
	"internal/repair":                "",
	"internal/retry":                 "",
	"internal/rights":                "protocol",
	"internal/rotation":              "client internal/rotation/epochpin internal/storemeta",
	"internal/rotation/epochpin":     "protocol",
	"internal/rotation/files":        "client internal/exit internal/rotation internal/storemeta volume",
	"internal/rotation/inventory":    "client internal/config internal/liveclient internal/members internal/rotation internal/rotation/epochpin internal/rotation/files internal/rotation/s3 internal/rotation/sql internal/storereport protocol",
	"internal/rotation/queue":        "client internal/liveclient internal/rotation internal/sqlopen internal/sqltable",
	"internal/rotation/s3":           "client client/s3store internal/exit internal/retry internal/rotation internal/rotation/s3/awsconfig",
	"internal/rotation/s3/awsconfig": "internal/textfile",
	"internal/rotation/sources":      "internal/rotation internal/rotation/files internal/rotation/s3 internal/rotation/sql",
	"internal/rotation/sql":          "client internal/exit internal/rotation internal/sqlcells internal/sqlopen internal/sqltable protocol",
	"internal/rotation/storetest":    "client",
	"internal/secret":                "",
	"internal/sqlcells":              "client internal/armor internal/sqltable internal/storemeta",
	"internal/sqlopen":               "internal/config internal/exit internal/sqltable internal/textfile",
	"internal/sqlschema":             "internal/sqltable",
	"internal/sqltable":              "internal/retry",
	"internal/storemeta":             "",
	"internal/storereport":           "internal/config protocol",
	"internal/tabular":               "internal/textfile",
	"internal/testing/compat":        "",
	"internal/testing/e2e":           "",
	"internal/testing/s3test":        "internal/testing/testtier",
	"internal/testing/sqltest":       "internal/sqlopen internal/testing/testtier",
	"internal/testing/testtier":      "",
	"internal/testing/timing":        "dprf internal/aesrows internal/secret sig/bls",
	"internal/testing/vaulttest":     "internal/devcluster internal/testing/testtier",
	"internal/textfile":              "internal/units",
	"internal/transit":               "client internal/labelhash internal/textfile protocol",
	"internal/units":                 "",
	"internal/yamledit":              "",
	"netsim":                         "",
	"protocol":                       "dprf dprf/ristretto internal/bufpool internal/ctrsum internal/hashrows internal/labelhash internal/repair sig sig/bls uae/lattice uae/recrypt",
	"protocol/dkg":                   "dprf/ristretto internal/labelhash internal/secret sig/bls",
	"protocol/keygen":                "dprf internal/labelhash internal/secret protocol protocol/dkg sig sig/bls",
	"sig":                            "internal/labelhash",
	"sig/bls":                        "internal/secret",
	"taetest":                        "client internal/audit internal/config internal/disk internal/node internal/node/admin internal/node/store internal/secret netsim protocol",
	"uae":                            "internal/secret",
	"uae/internal/frame":             "internal/labelhash uae",
	"uae/internal/vectest":           "uae",
	"uae/lattice":                    "internal/labelhash uae uae/internal/frame",
	"uae/nested":                     "uae uae/internal/frame",
	"uae/recrypt":                    "internal/labelhash uae uae/internal/frame",
	"volume":                         "client internal/atomicfile internal/config internal/format internal/labelhash internal/members internal/osutil internal/secret protocol volume/fast",
	"volume/fast":                    "",
}

// pure packages are cryptography and protocol only: no network, disk, clock, lock or
// log. (uae splits blocks over goroutines, so it may use sync.)
var pure = []string{"dprf", "dprf/internal/point", "dprf/internal/xmd", "dprf/ristretto", "sig", "sig/bls", "protocol", "protocol/dkg", "protocol/keygen", "internal/node/lifecycle", "internal/description", "internal/repair", "internal/aesrows", "internal/ctrsum", "internal/hashrows", "internal/labelhash", "column/ope", "compute/scalarprod", "volume/fast"}

var impure = []string{"net", "os", "time", "sync", "log", "log/slog", "math/rand", "math/rand/v2"}

type listed struct {
	ImportPath string
	Imports    []string
}

// list reads the imports of all non-test files. It opens the files itself, so that the
// test cache knows what the result depends on.
func list(t *testing.T) (all []listed) {
	t.Helper()
	at := map[string]int{}
	err := filepath.WalkDir(".", func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if d.IsDir() && path != "." && (strings.HasPrefix(d.Name(), ".") || strings.HasPrefix(d.Name(), "_") || d.Name() == "testdata" || d.Name() == "bin") {
			return filepath.SkipDir
		}
		if d.IsDir() || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return nil
		}
		src, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		f, err := parser.ParseFile(token.NewFileSet(), path, src, parser.ImportsOnly)
		if err != nil {
			return err
		}
		dir := strings.TrimPrefix(filepath.ToSlash(filepath.Dir(path)), ".")
		k, ok := at[dir]
		if !ok {
			k = len(all)
			at[dir] = k
			all = append(all, listed{ImportPath: dir})
		}
		for _, i := range f.Imports {
			all[k].Imports = append(all[k].Imports, strings.Trim(i.Path.Value, `"`))
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return all
}

// violations says what is wrong with the imports of one package.
func violations(l listed) (bad []string) {
	may, known := allowed[l.ImportPath]
	if !known {
		return []string{"package " + l.ImportPath + " is not in the graph; add it on purpose"}
	}
	for _, i := range l.Imports {
		if strings.HasPrefix(l.ImportPath, "cmd/") && (strings.Contains(i, "minio") || i == module+"internal/sqltable") {
			bad = append(bad, l.ImportPath+" imports "+i+"; stores belong below internal/rotation")
		}
		if own, ok := strings.CutPrefix(i, module); ok {
			if !slices.Contains(strings.Fields(may), own) {
				bad = append(bad, l.ImportPath+" imports "+own)
			}
			continue
		}
		if slices.Contains(pure, l.ImportPath) && (slices.Contains(impure, i) || strings.Contains(i, "libp2p")) {
			bad = append(bad, l.ImportPath+" must stay pure and imports "+i)
		}
		if strings.Contains(i, "libp2p") && l.ImportPath != "internal/p2p" {
			bad = append(bad, l.ImportPath+" imports "+i+"; only internal/p2p may")
		}
	}
	return bad
}

func TestImportGraph(t *testing.T) {
	all := list(t)
	if len(all) < 10 {
		t.Fatalf("only %d packages found", len(all))
	}
	for _, l := range all {
		for _, v := range violations(l) {
			t.Error(v)
		}
	}
}

// docs/ARCHITECTURE.md describes every package. One row describes all of uae.
func TestArchitectureNamesPackages(t *testing.T) {
	text, err := os.ReadFile("docs/ARCHITECTURE.md")
	if err != nil {
		t.Fatal(err)
	}
	for p := range allowed {
		if !strings.HasPrefix(p, "cmd/") && !strings.HasPrefix(p, "uae/") && !strings.Contains(string(text), "\n| `"+p+"` |") {
			t.Errorf("the table lacks %s", p)
		}
	}
}

// The check itself must find what it is for.
func TestImportGraphFindsViolations(t *testing.T) {
	for _, l := range []listed{
		{"protocol", []string{"time"}},
		{"dprf", []string{module + "protocol"}},
		{"client", []string{"github.com/libp2p/go-libp2p"}},
		{"cmd/tae-client", []string{"github.com/minio/minio-go/v7"}},
		{"internal/newcomer", nil},
	} {
		if len(violations(l)) == 0 {
			t.Errorf("%+v passes", l)
		}
	}
}

// links lists the packages of this module that a package brings into a program.
func links(all []listed, from string, seen map[string]bool) {
	for _, l := range all {
		if l.ImportPath != from || seen[from] {
			continue
		}
		seen[from] = true
		for _, i := range l.Imports {
			if own, ok := strings.CutPrefix(i, module); ok {
				links(all, own, seen)
			}
		}
	}
}

// A node of a cluster must not be able to answer the benchmarks' baselines: their
// answers to an encryption are those to a decryption.
func TestNodeDoesNotLinkBaselines(t *testing.T) {
	all := list(t)
	for program, want := range map[string]bool{"cmd/tae-node": false, "cmd/tae-client": true, "internal/node": false, "client": false} {
		seen := map[string]bool{}
		links(all, program, seen)
		if !seen[program] {
			t.Fatalf("%s not found", program)
		}
		if seen["internal/bench/dise"] != want {
			t.Errorf("%s links internal/bench/dise: %v", program, seen["internal/bench/dise"])
		}
	}
}

// heavyImports lists the database, S3, queue, gRPC and lattigo packages that a package
// brings into a program.
func heavyImports(all []listed, from string) (found []string) {
	heavy := []string{"database/sql", "jackc/pgx", "modernc.org", "minio-go", "aws-sdk-go", "go-sql-driver", "riverqueue", "grpc", "k8s.io", "lattigo"}
	seen := map[string]bool{}
	links(all, from, seen)
	for _, l := range all {
		for _, i := range l.Imports {
			if seen[l.ImportPath] && slices.ContainsFunc(heavy, func(h string) bool { return strings.Contains(i, h) }) {
				found = append(found, l.ImportPath+" imports "+i)
			}
		}
	}
	return found
}

// An application that only encrypts should not pay for the other features.
func TestSDKLinksNoHeavyLibraries(t *testing.T) {
	all := list(t)
	for _, p := range []string{"client", "client/transit", "protocol", "taetest"} {
		if found := heavyImports(all, p); len(found) > 0 {
			t.Errorf("below %s: %q", p, found)
		}
	}
	if len(heavyImports(all, "cmd/tae-client")) == 0 {
		t.Error("the check does not find the database drivers of tae-client")
	}
}
