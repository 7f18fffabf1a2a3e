package transit

import (
	"bytes"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"strings"
	"testing"

	"github.com/tae/tae/client"
	"github.com/tae/tae/taetest"
)

func TestParseCiphertext(t *testing.T) {
	k := taetest.NewCluster(t, 3, 2).Client("app").Keyset("default")
	object, err := k.Encrypt(t.Context(), []byte("m"), nil)
	if err != nil {
		t.Fatal(err)
	}
	text, encoded := string(AppendCiphertext(nil, object, 1)), base64.StdEncoding.EncodeToString(object)
	for _, good := range []string{"vault:v1:" + encoded, text + "\n", text + "\r\n"} {
		if got, err := ParseCiphertext(nil, []byte(good)); err != nil || !bytes.Equal(got, object) {
			t.Errorf("%q: %v", good, err)
		}
	}
	for _, bad := range []string{"", "vault:v1:", "vault:v1", "vault:v:", encoded, "vault:v01:" + encoded, "vault:v+1:" + encoded, "vault:v0:" + encoded,
		"vault:v2:" + encoded, "Vault:v1:" + encoded, text[:41] + "\n" + text[41:], text[:len(text)-1], " " + text, "vault:v1:AAAA", text[:89]} {
		if got, err := ParseCiphertext(nil, []byte(bad)); err == nil || got != nil || errors.Is(err, ErrVaultCiphertext) {
			t.Errorf("%.30q: %v", bad, err)
		}
	}
	const fromVault = "vault:v1:sGz0PAkMqLJANfxXY2iGRUzSDa2JXIYRt6qssA==" // of the empty plaintext
	if _, err := ParseCiphertext(nil, []byte(fromVault)); !errors.Is(err, ErrVaultCiphertext) {
		t.Error(err)
	}
	var pipe bytes.Buffer
	if err := k.EncryptWriter(t.Context(), &pipe, nil).Close(); err != nil {
		t.Fatal(err)
	}
	if _, err := ParseCiphertext(nil, AppendCiphertext(nil, pipe.Bytes(), 1)); err == nil || !strings.Contains(err.Error(), "is a pipe") {
		t.Error(err)
	}
}

func TestContextVector(t *testing.T) {
	const want = "a022d02bb5b7059948e118df804e45354e81ff6de5d2262ec577a7f495dc288e" + "00000002" + "6575" + "726f77"
	if got, err := BindContext([]byte("eu"), []byte("row")); err != nil || hex.EncodeToString(got) != want {
		t.Errorf("%x, %v", got, err)
	}
	if got, err := BindContext(nil, []byte("row")); err != nil || string(got) != "row" {
		t.Errorf("without a context: %x, %v", got, err)
	}
}

// The adversary wins by opening a ciphertext under another context, with associated data of
// its choice. Each control lacks one rule.
func TestContextSeparationGame(t *testing.T) {
	k := taetest.NewCluster(t, 3, 2).Client("app").Keyset("default")
	wins := func(bind func(context, aad []byte) ([]byte, error)) bool {
		bound, _ := bind([]byte("eu"), []byte("row"))
		object, err := k.Encrypt(t.Context(), []byte("m"), bound)
		if err != nil {
			t.Fatal(err)
		}
		for _, guess := range [][2]string{{"us", "row"}, {"", "row"}, {"e", "urow"}, {"eurow", ""}, {"", string(bound)}} {
			if aad, err := bind([]byte(guess[0]), []byte(guess[1])); err == nil {
				if _, err := k.Decrypt(t.Context(), object, aad); err == nil {
					return true
				}
			}
		}
		return false
	}
	unreserved := func(context, aad []byte) ([]byte, error) {
		if len(context) == 0 {
			return aad, nil
		}
		return BindContext(context, aad)
	}
	undelimited := func(context, aad []byte) ([]byte, error) { return BindContext(append(context, aad...), nil) }
	if real, first, second := wins(BindContext), wins(unreserved), wins(undelimited); real || !first || !second {
		t.Errorf("the adversary wins: %t; against the controls: %t, %t", real, first, second)
	}
}

func TestAnySize(t *testing.T) {
	for _, suite := range [][]taetest.Option{nil, {taetest.WithTAE3()}} {
		k := taetest.NewCluster(t, 3, 2, suite...).Client("app").Keyset("default")
		var plain, sealed []client.Item
		for _, size := range []int{3 * client.MaxMessage, 0, client.MaxMessage, client.MaxMessage + 1} {
			plain = append(plain, client.Item{Data: bytes.Repeat([]byte("m"), size), AAD: []byte("a")})
		}
		results, err := Encrypt(t.Context(), k.CrossChecked(), plain)
		if err != nil {
			t.Fatal(err)
		}
		for _, r := range results {
			if err := errors.Join(r.Err, checkObject(r.Data, 1)); err != nil {
				t.Fatal(err)
			}
			sealed = append(sealed, client.Item{Data: r.Data, AAD: []byte("a")})
		}
		large := sealed[0].Data
		sealed = append(sealed, client.Item{Data: large}, client.Item{Data: large[:len(large)-1], AAD: []byte("a")})
		if results, err = Decrypt(t.Context(), k, sealed); err != nil {
			t.Fatal(err)
		}
		for i, r := range results {
			if i < len(plain) && (r.Err != nil || !bytes.Equal(r.Data, plain[i].Data)) ||
				i >= len(plain) && (!errors.Is(r.Err, client.ErrAuthentication) || r.Data != nil) {
				t.Errorf("item %d: %d bytes, %v", i, len(r.Data), r.Err)
			}
		}
	}
}
