package drift

import (
	"encoding/hex"
	"fmt"
	"reflect"
	"testing"

	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/protocol"
)

func TestTermsVector(t *testing.T) {
	policy := &config.Policy{Keysets: map[string]config.KeysetTerms{"t-*": {Threshold: 2, Modes: []string{"sealed"}, Max: 5, PerDay: 1}}}
	if got, want := hex.EncodeToString(AnswerTerms(policy, nil)), "010003742d2a01020100"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestSurveyOmitsUnknownTerms(t *testing.T) {
	own, listing, empty, old := nodeWith(0, nil), nodeWith(0, nil), nodeWith(0, nil), nodeWith(0, nil)
	listing.policy.Keysets = map[string]config.KeysetTerms{"tenant-*": {Threshold: 2}}
	old.old = true
	result := Survey(t.Context(), nodes{listing, empty, old}, map[string]int{"n2": 2, "n3": 3, "n4": 4}, own.cluster, own.policy)
	if want := map[string]Terms{"n2": TermsOf(listing.policy), "n3": {}}; !reflect.DeepEqual(result.Terms, want) {
		t.Errorf("got %v, want %v", result.Terms, want)
	}
}

func TestTermsAreBounded(t *testing.T) {
	policy := &config.Policy{Keysets: map[string]config.KeysetTerms{}}
	for i := range maxPatterns {
		policy.Keysets[fmt.Sprint("k", i)] = config.KeysetTerms{Threshold: 2}
	}
	full, _ := protocol.OpenAnswer(AnswerTerms(policy, nil))
	if terms, err := parseTerms(full); err != nil || len(terms) != maxPatterns {
		t.Errorf("got %d patterns, %v", len(terms), err)
	}
	for name, body := range map[string]string{"too many": string(full) + "\x01z1234", "truncated": "\x01z123", "no pattern": "\x02$z1234"} {
		if _, err := parseTerms([]byte(body)); err == nil {
			t.Errorf("%s: accepted", name)
		}
	}
}
