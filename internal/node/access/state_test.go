package access

import "testing"

func TestLoadDuringReplacement(t *testing.T) {
	whole := State{Provisional: true}.encode()
	for erasedReadings, wantLoaded := range map[int]bool{0: true, 1: true, 2: true, 100: false} {
		readings := 0
		state, err := load(File, func() ([]byte, error) {
			readings++
			if readings <= erasedReadings {
				return make([]byte, len(whole)), nil
			}
			return whole, nil
		})
		if (err == nil) != wantLoaded || state.Provisional != wantLoaded {
			t.Errorf("%d readings of zeros: got %v, want the state: %v", erasedReadings, err, wantLoaded)
		}
	}
}
