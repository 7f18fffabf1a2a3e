package armor

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/tae/tae/internal/testing/armortest"
	"github.com/tae/tae/protocol"
)

func encode(t testing.TB, b []byte) string {
	t.Helper()
	var out bytes.Buffer
	w := NewWriter(&out)
	if _, err := w.Write(b); err != nil {
		t.Fatal(err)
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	return out.String()
}

func decode(text string) ([]byte, error) {
	r, err := Detect(bufio.NewReader(strings.NewReader(text)))
	if err != nil {
		return nil, err
	}
	return io.ReadAll(r)
}

func TestRoundTrip(t *testing.T) {
	for n := range 200 {
		b := sample(1, n)
		text := encode(t, b)
		for _, variant := range []string{text, strings.ReplaceAll(text, "\n", "\r\n"), text + " \n", strings.TrimSuffix(text, "\n")} {
			got, err := decode(variant)
			if err != nil || !bytes.Equal(got, b) {
				t.Fatalf("%d bytes: %v\n%s", n, err, variant)
			}
		}
	}
}

func TestDetectReadsArmorAsPeopleSaveIt(t *testing.T) {
	object := sample(1, 300)
	for _, form := range armortest.Armored {
		if got, err := decode(form.Of(object)); err != nil || !bytes.Equal(got, object) {
			t.Errorf("%s: %v", form.Name, err)
		}
	}
}

func TestDetectGivesUpOnEndlessInput(t *testing.T) {
	if _, err := Detect(bufio.NewReader(rand.NewChaCha8([32]byte{}))); !errors.Is(err, protocol.ErrNotObject) {
		t.Error(err)
	}
}

func TestSoleRefusesOtherText(t *testing.T) {
	for after, want := range map[string]error{" \r\n": nil, "x": ErrArmor} {
		if _, err := io.ReadAll(Sole(strings.NewReader(encode(t, sample(1, 0)) + after))); !errors.Is(err, want) {
			t.Errorf("%q: %v", after, err)
		}
	}
}

func TestMalformed(t *testing.T) {
	text := encode(t, sample(1, 100))
	lines := strings.SplitAfter(text, "\n")
	for name, bad := range map[string]string{
		"no end":         strings.Join(lines[:len(lines)-2], ""),
		"empty":          begin + "\n" + end,
		"not base64":     text[:100] + "!" + text[101:],
		"lost character": text[:100] + text[101:],
		"second block":   text + text,
		"spare bits":     lines[0] + lines[1] + "AB==\n" + end,
		"after padding":  lines[0] + lines[1] + "AA==\nAAAA\n" + end,
		"long line":      armortest.Block(sample(1, 70_000), 1<<20, "\n"),
	} {
		if _, err := decode(bad); !errors.Is(err, ErrArmor) {
			t.Errorf("%s: %v", name, err)
		}
	}
	if got, err := decode("plain"); err != nil || string(got) != "plain" {
		t.Errorf("what is not armored is passed on: %q %v", got, err)
	}
}

// Rotation must find every object that decryption reads.
func FuzzArmor(f *testing.F) {
	f.Add(encode(f, sample(1, 0)))
	f.Add("> " + armortest.Block(sample(1, 1), 7, "\r\n> "))
	f.Fuzz(func(t *testing.T, text string) {
		got, err := decode(text)
		if _, _, headerErr := protocol.ParseHeader(got); err != nil || headerErr != nil {
			return
		}
		if objects, err := Scan(strings.NewReader(text)); err == nil && len(objects) == 0 {
			t.Errorf("Scan misses the object in %q", text)
		}
	})
}
