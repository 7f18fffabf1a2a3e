package agent

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/tae/tae/client"
	"github.com/tae/tae/column"
	"github.com/tae/tae/internal/testing/keysettest"
	"github.com/tae/tae/internal/testing/must"
	"github.com/tae/tae/protocol"
	"github.com/tae/tae/taetest"
)

// auditIDOf takes an object in base64, with or without the prefix of a transit value.
func auditIDOf(t *testing.T, value string) string {
	t.Helper()
	object, err := base64.StdEncoding.DecodeString(value[strings.LastIndex(value, ":")+1:])
	must.Succeed(t, err)
	header, _, err := protocol.ParseHeader(object)
	must.Succeed(t, err)
	return header.AuditID()
}

// objectsAfter returns the logged IDs that directly follow a text.
func objectsAfter(text string, log *lockedBuffer) (ids []string) {
	for _, match := range regexp.MustCompile(text+` objects=(\S+)`).FindAllStringSubmatch(log.String(), -1) {
		ids = append(ids, strings.Split(match[1], ",")...)
	}
	return ids
}

func TestLogObjects(t *testing.T) {
	c := taetest.NewCluster(t, 3, 2)
	keysettest.Add(c, 3, []string{"app"}, "next")
	made := expect(t, newAgent(t, c, Config{}), 200, "encrypt", `{"batch_input":[%s{"plaintext":%q}]}`,
		strings.Repeat(`{"plaintext":"bQ=="},`, 2*objectsPerLine+1), strings.Repeat("AAAA", client.MaxMessage))
	var items []document
	var ids []string
	for _, result := range made["batch_results"].([]any) {
		value := result.(map[string]any)["ciphertext"].(string)
		items, ids = append(items, document{"ciphertext": value}), append(ids, auditIDOf(t, value))
	}
	items[0]["associated_data"] = "cm93" // so that it fails
	body, err := json.Marshal(document{"batch_input": items})
	must.Succeed(t, err)

	for name, test := range map[string]struct {
		op   string
		cfg  Config
		want []string
	}{
		"decrypt": {"decrypt", Config{LogObjects: true}, ids[1:]},
		"off":     {"decrypt", Config{}, nil},
		"rewrap":  {"rewrap", Config{LogObjects: true}, nil},
		"move":    {"rewrap", Config{LogObjects: true, Keys: switched(true)}, ids[1:]},
	} {
		var log lockedBuffer
		test.cfg.Logger, test.cfg.LogText = slog.New(slog.NewTextHandler(&log, nil)), &log
		r := httptest.NewRequest("POST", "/v1/transit/"+test.op+"/default", strings.NewReader(string(body)))
		r.Header.Set("X-Request-Id", "user-17")
		newAgent(t, c, test.cfg).mux.ServeHTTP(httptest.NewRecorder(), r)
		if got := objectsAfter("caller_request_id=user-17", &log); !slices.Equal(got, test.want) {
			t.Errorf("%s: got %d IDs, want %d: %.400s", name, len(got), len(test.want), log.String())
		}
		for line := range strings.Lines(log.String()) {
			if len(line) > 8000 {
				t.Errorf("%s: a line has %d bytes", name, len(line))
			}
		}
	}
}

func TestLogObjectsOfColumn(t *testing.T) {
	x := newColumnFixture(t, column.Int, column.Equal, "7")
	var made struct {
		Data struct {
			Results []struct{ Cell string } `json:"batch_results"`
		}
	}
	must.Succeed(t, json.Unmarshal(x.post("encrypt", `{"key":[1],"value":7}`, 200, ""), &made))
	cell := made.Data.Results[0].Cell
	var log lockedBuffer
	x.agent.cfg.LogObjects, x.agent.log = true, slog.New(slog.NewTextHandler(&log, nil))
	x.post("decrypt", fmt.Sprintf(`{"key":[2],"cell":null},{"key":[1],"cell":%q}`, cell), 200, `"value":7`)
	want := []string{auditIDOf(t, base64.StdEncoding.EncodeToString(x.catalog.IndexKey)), auditIDOf(t, cell)}
	if got := objectsAfter("", &log); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
