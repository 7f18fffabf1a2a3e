package backupdir

import (
	"bytes"
	"encoding/json"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/tae/tae/internal/node/store"
)

func TestFrozenListWithWaits(t *testing.T) {
	frozen, err := os.ReadFile("testdata/list-waits.json")
	if err != nil {
		t.Fatal(err)
	}
	list := new(List)
	if err := json.Unmarshal(frozen, list); err != nil {
		t.Fatal(err)
	}
	if got, _ := json.Marshal(list); !bytes.Equal(got, frozen) {
		t.Errorf("got %s, want the frozen text", got)
	}
	want := []store.SavedWait{
		{Name: "orders", Wait: store.Wait{After: 720 * time.Hour, WasOpen: true, Hold: "used by client shop"}},
		{Name: "orders", Epoch: 1, Wait: store.Wait{After: time.Hour}},
	}
	c := Copy{Keysets: []*Keyset{{List: list}}}
	if got := c.Waits(); !slices.Equal(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
