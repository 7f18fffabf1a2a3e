package retire

import (
	"testing"
	"time"

	"github.com/tae/tae/internal/node/usage"
)

// The first of four members asks about epoch 1, which was retired an hour ago. The threshold is 2.
func TestUnvisited(t *testing.T) {
	now := time.Date(2000, 1, 2, 0, 0, 0, 0, time.UTC)
	ago := func(d time.Duration) usage.Counter { return usage.Counter{Items: 1, Last: now.Add(-d)} }
	saw := func(entries ...usage.Entry) response {
		return response{observation: observation{Now: now, Entries: entries}}
	}
	write := usage.Entry{Epoch: 1, Encrypted: ago(3 * time.Hour)}
	none, wrote, silent := saw(), saw(write), response{err: errUnreachable}
	reported := response{observation: observation{Listing: &listing{Stores: []listedStore{{Name: "files"}}}}}
	ahead := saw(usage.Entry{Epoch: 1, Decrypted: ago(-22 * time.Hour)})
	ahead.Now = now.Add(24 * time.Hour)
	for name, c := range map[string]struct {
		responses []response
		want      bool
	}{
		"no write":                     {[]response{none, none, none, none}, false},
		"its own record":               {[]response{wrote, none, silent, none}, true},
		"rotated in":                   {[]response{saw(usage.Entry{Epoch: 1, RotatedIn: ago(3 * time.Hour)}), none, none, none}, true},
		"a newcomer and t witnesses":   {[]response{none, wrote, wrote, none}, true},
		"one witness":                  {[]response{none, none, none, wrote}, false},
		"one witness of two writers":   {[]response{none, none, none, saw(write, write)}, false},
		"a write in another epoch":     {[]response{saw(usage.Entry{Epoch: 2, Encrypted: ago(time.Minute)}), none, none, none}, false},
		"a rotation":                   {[]response{wrote, wrote, saw(usage.Entry{Epoch: 1, RotatedOut: ago(time.Minute)}), wrote}, false},
		"a read since":                 {[]response{wrote, wrote, saw(usage.Entry{Epoch: 1, Decrypted: ago(time.Minute)}), wrote}, false},
		"a read before":                {[]response{wrote, wrote, saw(usage.Entry{Epoch: 1, Decrypted: ago(2 * time.Hour)}), wrote}, true},
		"a read in the same second":    {[]response{wrote, wrote, saw(usage.Entry{Epoch: 1, Decrypted: ago(time.Hour - time.Millisecond)}), wrote}, true},
		"a read two seconds later":     {[]response{wrote, wrote, saw(usage.Entry{Epoch: 1, Decrypted: ago(time.Hour - 2*time.Second)}), wrote}, false},
		"a read before, by a bad date": {[]response{wrote, wrote, ahead, wrote}, true},
		"a read of another epoch":      {[]response{wrote, wrote, saw(usage.Entry{Epoch: 2, Decrypted: ago(time.Minute)}), wrote}, true},
		"a refused read":               {[]response{wrote, wrote, saw(usage.Entry{Epoch: 1, Refused: ago(time.Minute)}), wrote}, true},
		"a remembered store":           {[]response{wrote, wrote, reported, wrote}, false},
	} {
		if got := unvisited(poll{responses: c.responses}, 2, 1, 1, time.Hour); got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}
