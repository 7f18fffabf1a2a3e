package agent

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/tae/tae/taetest"
)

// The reference says how wide a column must be: ciphertexts are longer than transit's.
func TestLengthsInReference(t *testing.T) {
	guide, err := os.ReadFile("../../docs/reference/http-api.md")
	if err != nil {
		t.Fatal(err)
	}
	plaintext := strings.Repeat("A", 43) + "=" // 32 bytes
	tae3 := []taetest.Option{taetest.WithTAE3()}
	for _, c := range []struct {
		text         string
		n, th, items int
		opts         []taetest.Option
	}{
		{"| tae1, 2 of 3 | %d |", 3, 2, 1, nil},
		{"| tae1, 2 of 4 | %d |", 4, 2, 1, nil},
		{"| tae1, 3 of 5 | %d |", 5, 3, 1, nil},
		{"| tae3, any | %d to 681 |", 3, 2, 1, tae3},
		{"Under tae3, allow %d characters", 3, 2, 256, tae3}, // more than one request to the nodes holds
	} {
		a := newAgent(t, taetest.NewCluster(t, c.n, c.th, c.opts...), Config{})
		items := slices.Repeat([]string{`{"plaintext":"` + plaintext + `"}`}, c.items)
		_, v := ask(a, "POST", "/v1/transit/encrypt/default", `{"batch_input":[`+strings.Join(items, ",")+`]}`)
		data, _ := v["data"].(map[string]any)
		results, _ := data["batch_results"].([]any)
		longest := 0
		for _, result := range results {
			fields, _ := result.(map[string]any)
			ciphertext, _ := fields["ciphertext"].(string)
			longest = max(longest, len(ciphertext))
		}
		if text := fmt.Sprintf(c.text, longest); !strings.Contains(string(guide), text) {
			t.Errorf("not in the reference: %s", text)
		}
	}
}
