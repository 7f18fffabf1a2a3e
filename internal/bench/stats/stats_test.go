package stats

import (
	"math"
	"testing"
)

func TestMedian(t *testing.T) {
	values := []float64{9, 1, 4, 2}
	if odd, even, none := Median(values[:3]), Median(values), Median(nil); odd != 4 || even != 3 || !math.IsNaN(none) {
		t.Errorf("got %v, %v and %v, want 4, 3 and NaN", odd, even, none)
	}
	if values[0] != 9 {
		t.Error("the input was reordered")
	}
}
