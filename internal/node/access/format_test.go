package access

import (
	"bytes"
	"crypto/ed25519"
	"encoding/hex"
	"errors"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/node/access/rules"
)

// sampleState returns the state of which testdata has the frozen file and report.
func sampleState(t testing.TB) State {
	key := func(n byte) ed25519.PrivateKey {
		return ed25519.NewKeyFromSeed(bytes.Repeat([]byte{n}, ed25519.SeedSize))
	}
	document := func(text string, signers ...byte) Document {
		d, err := ParseDocument("access.yaml", text, 2)
		if err != nil {
			t.Fatal(err)
		}
		for _, n := range signers {
			d.Signatures = append(d.Signatures, rules.Sign(key(n), "prod", d.Version))
		}
		return d
	}
	shop := config.AccessEntry("shop", config.PublicKey(key(9)[ed25519.SeedSize:]), "orders")
	return State{
		InForce:     document("version: 1\nserial: 1\nclients: {}\n", 1, 2),
		Waiting:     document("version: 1\nserial: 2\nclients:\n"+shop, 1),
		Unconfirmed: true,
	}
}

func frozen(t testing.TB, name string) []byte {
	content, err := os.ReadFile(filepath.Join("testdata", name))
	if err != nil {
		t.Fatal(err)
	}
	return bytes.TrimSpace(content)
}

func TestFrozenState(t *testing.T) {
	want := sampleState(t)
	if got, err := Load("testdata"); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v and %v, want %+v", got, err, want)
	}
	if got := want.encode(); !bytes.Equal(got, frozen(t, File)) {
		t.Errorf("got %s, want the frozen file", got)
	}
}

func sampleReport(t testing.TB) rules.Report {
	s := sampleState(t)
	return rules.Report{InForce: s.InForce.Signed, Waiting: s.Waiting.Signed, Serving: true, Required: 2, Refused: 3}
}

func TestReportVector(t *testing.T) {
	encoded := EncodeReport(sampleReport(t))
	if got := hex.EncodeToString(encoded); got != string(frozen(t, "report.hex")) {
		t.Errorf("got %s, want the vector", got)
	}
	if got, err := parseReport(encoded); err != nil || !reflect.DeepEqual(got, sampleReport(t)) {
		t.Errorf("got %+v and %v", got, err)
	}
}

// A damaged state must not pass for none, under which the node's own files would apply.
func TestDamagedState(t *testing.T) {
	intact := string(frozen(t, File))
	for name, text := range map[string]string{
		"truncated":     intact[:len(intact)/2],
		"edited rights": strings.Replace(intact, "decrypt: true", "rotate: true", 1),
		"edited serial": strings.Replace(intact, `"serial":1`, `"serial":5`, 1),
		"no approvals":  strings.Replace(intact, `"approvals":2,`, "", 1),
		"later format":  strings.Replace(intact, `"version":1`, `"version":2`, 1),
		"unknown field": strings.Replace(intact, `"unconfirmed"`, `"frozen"`, 1),
	} {
		dir := t.TempDir()
		if err := os.WriteFile(filepath.Join(dir, File), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := Load(dir); !errors.Is(err, config.ErrConfig) || !strings.Contains(err.Error(), File) {
			t.Errorf("%s: got %v, want an error that names the file", name, err)
		}
	}
}

func TestEmptiedStateWaitsForOthers(t *testing.T) {
	if got, err := load(File, func() ([]byte, error) { return nil, nil }); err != nil || !got.Unconfirmed {
		t.Errorf("got %+v and %v, want an unconfirmed state", got, err)
	}
}

func FuzzParseReport(f *testing.F) {
	f.Add(EncodeReport(sampleReport(f)))
	f.Add(EncodeReport(rules.Report{}))
	f.Fuzz(func(t *testing.T, body []byte) {
		report, err := parseReport(body)
		if err == nil && !bytes.Equal(EncodeReport(report), body) {
			t.Fatalf("%x has a second encoding", body)
		}
	})
}

func FuzzParseState(f *testing.F) {
	f.Add(frozen(f, File))
	f.Add(sampleState(f).Left().encode())
	f.Fuzz(func(t *testing.T, text []byte) {
		state, err := ParseState(text)
		if err != nil {
			return
		}
		if again, err := ParseState(state.encode()); err != nil || !reflect.DeepEqual(again, state) {
			t.Fatalf("got %+v and %v, want %+v", again, err, state)
		}
		if _, err := parseReport(EncodeReport(rules.Report{InForce: state.InForce.Signed, Waiting: state.Waiting.Signed})); err != nil {
			t.Fatalf("other members refuse its report: %v", err)
		}
	})
}
