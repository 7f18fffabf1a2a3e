package testtier

import "testing"

func TestOnlyPlainRunsSample(t *testing.T) {
	variables := []string{"TEST_TAE_CI", "TEST_TAE_LONG", "TEST_TAE_FULL_SIZE"}
	for _, test := range []struct {
		variable, value string
		sampled         bool
	}{
		{"TEST_TAE_CI", "", !raceDetector()},
		{"TEST_TAE_CI", "quick", false},
		{"TEST_TAE_CI", "full", false},
		{"TEST_TAE_LONG", "1", false},
		{"TEST_TAE_FULL_SIZE", "1", false},
	} {
		for _, name := range variables {
			t.Setenv(name, "")
		}
		t.Setenv(test.variable, test.value)
		if got := Sample(t, true, false); got != test.sampled {
			t.Errorf("%s=%s: got sampled %v, want %v", test.variable, test.value, got, test.sampled)
		}
	}
}
