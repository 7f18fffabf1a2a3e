package agent

import (
	"fmt"
	"os"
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
	for _, c := range []struct {
		row   string
		n, th int
		opts  []taetest.Option
	}{{"| tae1, 2 of 3 | %d |", 3, 2, nil}, {"| tae1, 3 of 5 | %d |", 5, 3, nil}, {"| tae3, any | %d to 681 |", 3, 2, []taetest.Option{taetest.WithTAE3()}}} {
		a := newAgent(t, taetest.NewCluster(t, c.n, c.th, c.opts...), Config{})
		_, v := ask(a, "POST", "/v1/transit/encrypt/default", `{"plaintext":"`+plaintext+`"}`)
		data, _ := v["data"].(map[string]any)
		text, _ := data["ciphertext"].(string)
		if row := fmt.Sprintf(c.row, len(text)); text == "" || !strings.Contains(string(guide), row) {
			t.Errorf("not in the reference: %s", row)
		}
	}
}
