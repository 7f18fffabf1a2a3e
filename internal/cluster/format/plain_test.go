package format

import (
	"math/rand/v2"
	"strings"
	"testing"
)

func TestPlainData(t *testing.T) {
	line := "2024-05-01 started the job here\n"
	for head, want := range map[string]struct{ text, signature bool }{
		"":                {},
		line:              {text: true},
		line[1:]:          {},
		line[1:] + "\x00": {},
		line[1:] + "é":    {text: true},
		line[1:] + "\xe9": {},
		"\ufeff\x1b[1mГотово\x1b[0m\r\n" + line:       {text: true},
		strings.Repeat("Gr\xf6\xdfe\r\n", 37):         {text: true},
		strings.Repeat("Gr\xf6\xdfe\r\n", 36):         {},
		"\xff\xfe" + strings.Repeat("a\x00", 15):      {text: true},
		"\xfe\xff" + strings.Repeat("\x00a", 15):      {text: true},
		"\xff\xfe" + strings.Repeat("a\x00", 14):      {},
		"\xff\xfe" + strings.Repeat("a\x01", 15):      {},
		"PK\x03\x04":                                  {signature: true},
		"\x1f\x8b\x08\x08":                            {signature: true},
		"\x1f\x8b\x08\xff":                            {},
		"ORC\x00":                                     {},
		"Salted__\x01":                                {signature: true},
		strings.Repeat("\x00", 257) + "ustar\x00\x00": {signature: true},
	} {
		if text, signature := BeginsWithText([]byte(head)), HasSignature([]byte(head)); text != want.text || signature != want.signature {
			t.Errorf("%.40q: got text %v and signature %v, want %+v", head, text, signature, want)
		}
	}
}

func TestCiphertextIsNotPlain(t *testing.T) {
	random := make([]byte, 200_000)
	_, _ = rand.NewChaCha8([32]byte{50}).Read(random)
	for at := range random {
		if BeginsWithText(random[at:]) || HasSignature(random[at:]) {
			t.Fatalf("random bytes pass for plain data: %.40q", random[at:])
		}
	}
}
