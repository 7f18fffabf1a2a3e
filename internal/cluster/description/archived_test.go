package description

import "testing"

func TestIsArchived(t *testing.T) {
	const released = "epoch 3 of keyset orders is archived; ask the operators to run `tae-node keyset recall --client shop` for it"
	for text, want := range map[string]bool{
		Archived("orders", 3, "shop"): true,
		"node: " + released:           true,
		"reworded: " + recallCommand:  true,
		"epoch 3 is not archived":     false,
	} {
		if got := IsArchived(text); got != want {
			t.Errorf("%q: got %v, want %v", text, got, want)
		}
	}
}
