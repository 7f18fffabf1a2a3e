package admin

import (
	"encoding/json"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"
)

// fill gives every field below v a value other than zero.
func fill(v reflect.Value) {
	switch {
	case v.Type() == reflect.TypeFor[time.Time]():
		v.Set(reflect.ValueOf(time.Unix(1, 0)))
	case v.Kind() == reflect.Struct:
		for _, field := range v.Fields() {
			fill(field)
		}
	case v.Kind() == reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fill(v.Elem())
	case v.Kind() == reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		fill(v.Index(0))
	case v.Kind() == reflect.Map:
		v.Set(reflect.MakeMap(v.Type()))
		v.SetMapIndex(reflect.ValueOf("key"), reflect.Zero(v.Type().Elem()))
	case v.Kind() == reflect.String:
		v.SetString("text")
	case v.Kind() == reflect.Bool:
		v.SetBool(true)
	default:
		v.Set(reflect.ValueOf(1).Convert(v.Type()))
	}
}

// collectFields adds the names of the fields that have a value, by the path of their object.
func collectFields(fields map[string][]string, path string, value any) {
	switch value := value.(type) {
	case []any:
		collectFields(fields, path, value[0])
	case map[string]any:
		for _, name := range slices.Sorted(maps.Keys(value)) {
			if value[name] != nil && value[name] != "" {
				fields[path] = append(fields[path], name)
				collectFields(fields, path+"."+name, value[name])
			}
		}
	}
}

// No field may leave this list, and none may join it that can name a client or a store.
func TestPublicFields(t *testing.T) {
	const wait = "awaits_pass cancelled_by command due following held_wait_ordered held_wait_seconds ignore_stores ordered_seconds pending_since " +
		"precautionary state unattended unordered wait_seconds waiting_for waiting_until"
	want := map[string]string{
		"": "addrs audit_head audit_lines cluster cluster_hash index keysets node peers require_full_checks " +
			"require_post_quantum schema_version software",
		".peers": "addr blocked connected error index key_exchange name rtt_ms",
		".keysets": "age_seconds archive attempt changes_holders deleted deletion deletion_cancelled destruction disabled epoch " +
			"erased_reads expiry_seconds exposed generation id last_epoch last_use leftover members missing modes n name new_era newcomer " +
			"not_automatic open_seconds problems proposal proposer recall repairs_asked replaced rotation serving state suite " +
			"t unscheduled upgrade_clients uses version will_follow",
		".keysets.archive":           "here holders lost purged_by unconfirmed unknown until",
		".keysets.deletion":          wait,
		".keysets.destruction":       wait,
		".keysets.erased_reads":      "epoch last new requests transient",
		".keysets.recall":            "described epoch keyset members per_client to_decrypt to_rotate until",
		".keysets.recall.per_client": "members until",
		".keysets.rotation":          "close_after_seconds destroy_after_seconds period_seconds",
	}

	var status NodeStatus
	fill(reflect.ValueOf(&status).Elem())
	text, err := json.Marshal(status.Public())
	if err != nil {
		t.Fatal(err)
	}
	var shown any
	if err := json.Unmarshal(text, &shown); err != nil {
		t.Fatal(err)
	}

	fields := map[string][]string{}
	collectFields(fields, "", shown)
	got := map[string]string{}
	for path, names := range fields {
		got[path] = strings.Join(names, " ")
	}
	if !maps.Equal(got, want) {
		t.Errorf("got  %q\nwant %q", got, want)
	}
}
