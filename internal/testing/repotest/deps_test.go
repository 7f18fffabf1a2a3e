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
	"client":                       "dprf internal/sdk/armor internal/base/atomicfile internal/base/bufpool internal/cluster/config internal/cluster/description internal/cluster/format internal/sdk/knownkeysets internal/sdk/members internal/cluster/nodelist internal/cluster/p2p internal/crypto/repair internal/cluster/rights internal/sdk/epochpin internal/secret internal/sdk/storemeta internal/base/textfile protocol sig",
	"client/rotate":                "client internal/rotation internal/rotation/files internal/rotation/s3 internal/rotation/sources internal/rotation/sql",
	"client/s3store":               "client internal/base/retry internal/sdk/storemeta",
	"client/sqlstore":              "client internal/sql/sqlcells internal/sql/sqltable",
	"client/transit":               "client internal/agent/transit",
	"cmd/tae-client":               "client column compute compute/scalarprod dprf internal/agent internal/sdk/armor internal/base/atomicfile internal/cli/batch internal/bench internal/bench/columns internal/cli cmd/tae-client/internal/columncmd/columntext internal/cluster/config internal/cli/devcluster internal/cli/doctor internal/cli/exit cmd/tae-client/internal/filetree internal/cluster/format internal/compute/he internal/compute/plan internal/compute/wire internal/base/heapfloor internal/cli/liveclient internal/cli/margin internal/sdk/members internal/agent/migrate cmd/tae-client/internal/volumecmd/nbd internal/node/admin internal/cluster/nodelist internal/base/osutil cmd/tae-client/internal/output internal/cluster/p2p internal/crypto/repair internal/rotation internal/rotation/files internal/rotation/inventory internal/rotation/queue internal/rotation/s3 internal/rotation/sources internal/rotation/sql internal/sql/sqlopen internal/base/tabular internal/base/textfile internal/agent/transit internal/base/units protocol volume",
	"cmd/tae-kms":                  "client internal/cli internal/cli/exit internal/agent/kms internal/cli/liveclient internal/base/osutil",
	"cmd/tae-node":                 "client dprf internal/node/audit internal/cli internal/cluster/config cmd/tae-node/internal/console internal/cli/devcluster internal/cli/doctor internal/cli/exit internal/node internal/node/admin internal/node/backup internal/node/backupdir internal/node/daemon internal/compute/jobs internal/node/policy internal/node/setup internal/node/store internal/node/usage internal/secret internal/cluster/storereport internal/base/textfile internal/base/units protocol protocol/keygen",
	"column":                       "client column/ope column/pope internal/cluster/config internal/crypto/labelhash internal/sdk/members internal/secret column/internal/sqlschema internal/sql/sqltable",
	"column/example":               "client column",
	"column/ope":                   "internal/crypto/labelhash internal/secret",
	"column/pope":                  "",
	"compute":                      "client dprf internal/cluster/config internal/compute/he internal/compute/plan internal/compute/wire internal/crypto/labelhash internal/sdk/members internal/cluster/p2p internal/base/tabular internal/base/textfile protocol",
	"compute/scalarprod":           "internal/crypto/labelhash internal/secret",
	"dprf":                         "dprf/internal/point dprf/internal/xmd dprf/ristretto internal/crypto/aesrows internal/crypto/labelhash internal/secret",
	"dprf/internal/point":          "",
	"dprf/internal/xmd":            "",
	"dprf/ristretto":               "dprf/internal/xmd",
	"internal/crypto/aesrows":      "",
	"internal/agent":               "client column internal/base/atomicfile internal/agent/clientmetrics internal/cluster/config internal/cli/liveclient internal/cli/margin internal/sdk/members internal/agent/migrate internal/cluster/rights internal/secret internal/cluster/storereport internal/base/textfile internal/agent/transit protocol",
	"internal/sdk/armor":           "internal/cluster/format internal/base/textfile protocol",
	"internal/testing/armortest":   "internal/base/textfile",
	"internal/base/atomicfile":     "",
	"internal/node/audit":          "internal/crypto/labelhash internal/base/plainjson internal/base/units",
	"internal/cli/batch":           "client internal/cli/exit internal/base/plainjson internal/base/textfile",
	"internal/bench":               "client compute dprf dprf/ristretto internal/bench/dise internal/bench/dotbench internal/bench/stats internal/cluster/config internal/cli/devcluster internal/compute/he internal/compute/plan internal/crypto/labelhash internal/node/admin internal/node/daemon internal/compute/jobs internal/node/policy internal/cluster/p2p internal/secret protocol sig/bls uae uae/lattice uae/nested uae/recrypt volume/fast",
	"internal/bench/columns":       "client column column/ope column/pope internal/bench internal/cli/exit internal/sql/sqlopen internal/sql/sqltable",
	"internal/bench/dise":          "dprf dprf/ristretto internal/crypto/hashrows internal/crypto/labelhash internal/secret",
	"internal/bench/dotbench":      "compute/scalarprod internal/bench/stats",
	"internal/bench/peers":         "internal/bench internal/bench/stats internal/cli/devcluster internal/node/admin",
	"internal/bench/stats":         "",
	"internal/base/bufpool":        "",
	"internal/cli":                 "internal/cluster/config internal/cli/exit internal/base/units",
	"internal/agent/clientmetrics": "client internal/cli/liveclient internal/cli/margin",
	"cmd/tae-client/internal/columncmd/columntext": "column internal/base/tabular",
	"internal/cluster/config":                      "internal/base/atomicfile internal/crypto/labelhash internal/secret internal/base/textfile internal/base/units internal/cluster/config/internal/yamledit sig",
	"cmd/tae-node/internal/console":                "internal/node/audit internal/cli/doctor internal/sdk/members internal/node/admin internal/node/setup internal/node/usage",
	"internal/crypto/ctrsum":                       "",
	"internal/cluster/description":                 "protocol sig",
	"internal/cli/devcluster":                      "dprf internal/cli internal/cluster/config internal/disk internal/node internal/node/admin internal/node/backupdir internal/node/daemon internal/node/store protocol",
	"internal/disk":                                "internal/base/osutil",
	"internal/cli/doctor":                          "client internal/node/audit internal/cluster/config internal/disk internal/sdk/knownkeysets internal/cli/margin internal/node internal/node/admin internal/node/backup internal/node/backupdir internal/node/daemon internal/node/policy internal/node/store internal/cluster/nodelist internal/base/osutil internal/cluster/p2p internal/base/units protocol",
	"internal/cli/exit":                            "client internal/sdk/armor internal/cluster/config internal/cluster/p2p protocol",
	"cmd/tae-client/internal/filetree":             "client internal/base/atomicfile internal/cli internal/cli/exit",
	"internal/cluster/format":                      "internal/crypto/labelhash protocol",
	"internal/crypto/hashrows":                     "",
	"internal/compute/he":                          "internal/crypto/labelhash internal/secret",
	"internal/compute/plan":                        "internal/compute/he internal/crypto/labelhash protocol sig",
	"internal/compute/wire":                        "internal/cluster/format internal/compute/he internal/compute/plan internal/crypto/labelhash protocol sig",
	"internal/base/heapfloor":                      "",
	"internal/testing/interop":                     "", // a module of its own
	"internal/agent/kms":                           "client internal/agent/clientmetrics internal/cli/liveclient",
	"internal/sdk/knownkeysets":                    "internal/base/atomicfile internal/cluster/config internal/crypto/labelhash internal/base/osutil internal/base/textfile protocol",
	"internal/crypto/labelhash":                    "",
	"internal/cli/liveclient":                      "client",
	"internal/cli/margin":                          "client internal/cluster/rights protocol",
	"internal/sdk/members":                         "protocol sig",
	"internal/agent/migrate":                       "client internal/cluster/config internal/cli/exit internal/crypto/labelhash internal/sdk/members internal/base/retry internal/secret internal/sql/sqlcells internal/base/textfile internal/agent/transit",
	"cmd/tae-client/internal/volumecmd/nbd":        "",
	"internal/testing/nbdtest":                     "",
	"internal/node":                                "internal/node/audit internal/cluster/config internal/cluster/description internal/node/admin internal/node/backupdir internal/node/keysets internal/node/ledger internal/node/peer internal/node/policy internal/node/recall internal/node/retire internal/node/store internal/node/usage internal/cluster/nodelist internal/base/osutil internal/cluster/rights internal/cluster/storereport internal/base/units protocol",
	"internal/node/admin":                          "dprf internal/node/usage internal/secret internal/cluster/storereport protocol",
	"internal/node/backup":                         "internal/cluster/config internal/disk internal/crypto/labelhash internal/node/admin internal/node/lifecycle internal/node/peer internal/node/store internal/secret protocol protocol/keygen",
	"internal/node/backupdir":                      "internal/base/atomicfile internal/cluster/config internal/disk internal/crypto/labelhash internal/node/admin internal/node/backup internal/node/lifecycle internal/node/store internal/secret internal/base/textfile protocol protocol/keygen sig",
	"internal/node/daemon":                         "internal/base/atomicfile internal/node/audit internal/cluster/config internal/disk internal/base/heapfloor internal/node internal/node/admin internal/node/backup internal/node/backupdir internal/node/keysets internal/node/peer internal/node/policy internal/node/store internal/base/osutil internal/cluster/p2p internal/secret internal/base/units protocol",
	"internal/compute/jobs":                        "internal/node/audit internal/compute/he internal/compute/plan internal/compute/wire internal/node internal/node/peer internal/node/policy protocol",
	"internal/node/keysets":                        "dprf internal/node/admin internal/node/ledger internal/node/lifecycle internal/node/peer internal/node/store internal/secret protocol protocol/dkg protocol/keygen",
	"internal/node/ledger":                         "internal/disk internal/node/peer internal/node/store protocol",
	"internal/node/lifecycle":                      "internal/node/admin protocol protocol/keygen",
	"internal/node/peer":                           "internal/cluster/config internal/crypto/labelhash internal/node/admin internal/secret protocol protocol/keygen",
	"internal/node/policy":                         "internal/cluster/config internal/crypto/labelhash internal/node/admin protocol",
	"internal/node/recall":                         "dprf internal/cluster/config internal/cluster/description internal/node/admin internal/node/backupdir internal/node/store protocol protocol/keygen",
	"internal/node/retire":                         "internal/cluster/config internal/disk internal/crypto/labelhash internal/node/admin internal/node/keysets internal/node/peer internal/node/store internal/node/usage internal/secret internal/cluster/storereport internal/base/units protocol",
	"internal/node/setup":                          "internal/base/atomicfile internal/cluster/config internal/disk internal/node/admin internal/node/backupdir internal/node/daemon internal/node/policy internal/node/recall internal/node/retire internal/node/store internal/cluster/p2p internal/secret protocol/keygen",
	"internal/node/store":                          "internal/cluster/config internal/disk internal/crypto/labelhash internal/secret protocol protocol/keygen",
	"internal/node/usage":                          "internal/node/store internal/secret protocol",
	"internal/cluster/nodelist":                    "internal/base/atomicfile internal/cluster/config internal/crypto/labelhash internal/base/textfile protocol sig",
	"internal/base/osutil":                         "",
	"cmd/tae-client/internal/output":               "internal/base/atomicfile internal/cli internal/cli/exit",
	"internal/cluster/p2p":                         "internal/base/bufpool",
	"internal/base/plainjson":                      "",
	"internal/crypto/repair":                       "",
	"internal/base/retry":                          "",
	"internal/cluster/rights":                      "protocol",
	"internal/rotation":                            "client internal/sdk/epochpin internal/sdk/storemeta",
	"internal/sdk/epochpin":                        "protocol",
	"internal/rotation/files":                      "client internal/cli/exit internal/rotation internal/sdk/storemeta volume",
	"internal/rotation/inventory":                  "client internal/cluster/config internal/cli/liveclient internal/sdk/members internal/rotation internal/sdk/epochpin internal/rotation/files internal/rotation/s3 internal/rotation/sql internal/cluster/storereport protocol",
	"internal/rotation/queue":                      "client internal/cli/liveclient internal/rotation internal/sql/sqlopen internal/sql/sqltable",
	"internal/rotation/s3":                         "client client/s3store internal/cli/exit internal/base/retry internal/rotation internal/rotation/s3/awsconfig",
	"internal/rotation/s3/awsconfig":               "internal/base/textfile",
	"internal/rotation/sources":                    "internal/rotation internal/rotation/files internal/rotation/s3 internal/rotation/sql",
	"internal/rotation/sql":                        "client internal/cli/exit internal/rotation internal/sql/sqlcells internal/sql/sqlopen internal/sql/sqltable protocol",
	"internal/testing/storetest":                   "client",
	"internal/secret":                              "",
	"internal/sql/sqlcells":                        "client internal/sdk/armor internal/sql/sqltable internal/sdk/storemeta",
	"internal/sql/sqlopen":                         "internal/cluster/config internal/cli/exit internal/sql/sqltable internal/base/textfile",
	"column/internal/sqlschema":                    "internal/sql/sqltable",
	"internal/sql/sqltable":                        "internal/base/retry",
	"internal/sdk/storemeta":                       "",
	"internal/cluster/storereport":                 "internal/cluster/config protocol",
	"internal/base/tabular":                        "internal/base/textfile",
	"internal/testing/compat":                      "",
	"internal/testing/e2e":                         "",
	"internal/testing/s3test":                      "internal/testing/testtier",
	"internal/testing/sqltest":                     "internal/sql/sqlopen internal/testing/testtier",
	"internal/testing/testtier":                    "",
	"internal/testing/timing":                      "dprf internal/crypto/aesrows internal/secret sig/bls",
	"internal/testing/vaulttest":                   "internal/cli/devcluster internal/testing/testtier",
	"internal/base/textfile":                       "internal/base/units",
	"internal/agent/transit":                       "client internal/crypto/labelhash internal/base/textfile protocol",
	"internal/base/units":                          "",
	"internal/cluster/config/internal/yamledit":    "",
	"netsim":               "",
	"protocol":             "dprf dprf/ristretto internal/base/bufpool internal/crypto/ctrsum internal/crypto/hashrows internal/crypto/labelhash internal/crypto/repair sig sig/bls uae/lattice uae/recrypt",
	"protocol/dkg":         "dprf/ristretto internal/crypto/labelhash internal/secret sig/bls",
	"protocol/keygen":      "dprf internal/crypto/labelhash internal/secret protocol protocol/dkg sig sig/bls",
	"sig":                  "internal/crypto/labelhash",
	"sig/bls":              "internal/secret",
	"taetest":              "client internal/node/audit internal/cluster/config internal/disk internal/node internal/node/admin internal/node/store internal/secret netsim protocol",
	"uae":                  "internal/secret",
	"uae/internal/frame":   "internal/crypto/labelhash uae",
	"uae/internal/vectest": "uae",
	"uae/lattice":          "internal/crypto/labelhash uae uae/internal/frame",
	"uae/nested":           "uae uae/internal/frame",
	"uae/recrypt":          "internal/crypto/labelhash uae uae/internal/frame",
	"volume":               "client internal/base/atomicfile internal/cluster/config internal/cluster/format internal/crypto/labelhash internal/sdk/members internal/base/osutil internal/secret protocol volume/fast",
	"volume/fast":          "",
}

// pure packages are cryptography and protocol only: no network, disk, clock, lock or
// log. (uae splits blocks over goroutines, so it may use sync.)
var pure = []string{"dprf", "dprf/internal/point", "dprf/internal/xmd", "dprf/ristretto", "sig", "sig/bls", "protocol", "protocol/dkg", "protocol/keygen", "internal/node/lifecycle", "internal/cluster/description", "internal/crypto/repair", "internal/crypto/aesrows", "internal/crypto/ctrsum", "internal/crypto/hashrows", "internal/crypto/labelhash", "column/ope", "compute/scalarprod", "volume/fast"}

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
		if strings.HasPrefix(l.ImportPath, "cmd/") && (strings.Contains(i, "minio") || i == module+"internal/sql/sqltable") {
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
		if strings.Contains(i, "libp2p") && l.ImportPath != "internal/cluster/p2p" {
			bad = append(bad, l.ImportPath+" imports "+i+"; only internal/cluster/p2p may")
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
