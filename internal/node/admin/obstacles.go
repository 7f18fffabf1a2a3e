package admin

import (
	"fmt"
	"strings"
)

// ReadsFail describes a held epoch that is still closed.
const ReadsFail = "the epoch stays closed, so any reads of it are failing now"

// An Obstacle is one reason why retired epochs are not erased yet.
type Obstacle struct {
	Epochs  []uint16 `json:"epochs"`
	Members []string `json:"members"` // that have it
	Reason  string   `json:"reason"`
	// Acknowledgeable is set if `keyset acknowledge` ends it, which is then the last remedy.
	Acknowledgeable bool `json:"acknowledgeable,omitempty"`
	// Remedies is empty for a wait, which ends by itself.
	Remedies []Remedy `json:"remedies,omitempty"`
}

func (o Obstacle) String() string {
	noun := "epoch"
	if len(o.Epochs) > 1 {
		noun = "epochs"
	}
	var epochs []string
	for _, epoch := range o.Epochs {
		epochs = append(epochs, fmt.Sprint(epoch))
	}
	return fmt.Sprintf("%s %s at %s: %s", noun, strings.Join(epochs, ", "), strings.Join(o.Members, ", "), o.Reason)
}
