package node

import (
	"testing"

	"github.com/tae/tae/protocol"
)

func TestJudge(t *testing.T) {
	const encrypt, decrypt, rotate, open = protocol.OpEncrypt, protocol.OpDecrypt, protocol.OpRotate, protocol.OpOpen
	for name, c := range map[string]struct {
		facts facts
		want  verdict
		used  bool
	}{
		"right":                     {facts{op: decrypt, wellFormed: true, hasRight: true}, underPolicy, true},
		"right before grants":       {facts{op: decrypt, wellFormed: true, hasRight: true, hasGrants: true}, underPolicy, true},
		"no right":                  {facts{op: decrypt, wellFormed: true}, underPolicy, false},
		"no right, disabled":        {facts{op: decrypt, wellFormed: true, disabled: true}, underPolicy, false},
		"no right, unchecked":       {facts{op: encrypt, wellFormed: true, unchecked: true}, underPolicy, false},
		"granted decryption":        {facts{op: decrypt, wellFormed: true, hasGrants: true, allGranted: true}, underGrants, true},
		"granted opening":           {facts{op: open, wellFormed: true, hasGrants: true, allGranted: true}, underGrants, true},
		"grants do not encrypt":     {facts{op: encrypt, wellFormed: true, hasGrants: true, allGranted: true}, underPolicy, false},
		"grants do not rotate":      {facts{op: rotate, wellFormed: true, hasGrants: true, allGranted: true}, underPolicy, false},
		"another object":            {facts{op: decrypt, wellFormed: true, hasGrants: true}, refuseUngranted, false},
		"another object, disabled":  {facts{op: decrypt, wellFormed: true, hasGrants: true, disabled: true}, refuseUngranted, false},
		"another object, malformed": {facts{op: decrypt, hasGrants: true}, refuseUngranted, false},
		"malformed":                 {facts{op: encrypt, hasRight: true, disabled: true, unchecked: true}, underPolicy, false},
		"disabled":                  {facts{op: rotate, wellFormed: true, hasRight: true, disabled: true}, refuseDisabled, true},
		"granted, disabled":         {facts{op: open, wellFormed: true, hasGrants: true, allGranted: true, disabled: true}, refuseDisabled, true},
		"disabled before checks":    {facts{op: encrypt, wellFormed: true, hasRight: true, disabled: true, unchecked: true}, refuseDisabled, true},
		"unchecked encryption":      {facts{op: encrypt, wellFormed: true, hasRight: true, unchecked: true}, underFullChecks, true},
		"decryption has no checks":  {facts{op: decrypt, wellFormed: true, hasRight: true, unchecked: true}, underPolicy, true},
	} {
		if got, used := judge(c.facts); got != c.want || used != c.used {
			t.Errorf("%s: got verdict %d and used %v, want %d and %v", name, got, used, c.want, c.used)
		}
	}
}
