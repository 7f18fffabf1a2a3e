package ope

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"math"
	"math/rand/v2"
	"os"
	"testing"
	"time"
)

func testCipher(t testing.TB) *Cipher {
	c, err := New([]byte("0123456789abcdef0123456789abcdef"))
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func TestOrderAndRoundTrip(t *testing.T) {
	c, random := testCipher(t), rand.New(rand.NewPCG(1, 1))
	values := []uint64{0, 1<<32 - 1, 1<<63 - 1, math.MaxUint64 - 1}
	for range 500 {
		values = append(values, random.Uint64()>>random.IntN(64))
	}
	for _, value := range values {
		plaintext := binary.BigEndian.AppendUint64(nil, value)
		ciphertext := c.Encrypt(plaintext)
		if bytes.Compare(ciphertext, c.Encrypt(binary.BigEndian.AppendUint64(nil, value+1))) >= 0 {
			t.Fatalf("%d does not sort before its successor", value)
		}
		if got, err := c.Decrypt(ciphertext); err != nil || !bytes.Equal(got, plaintext) {
			t.Fatalf("%x decrypts to %x, %v", plaintext, got, err)
		}
	}
}

func TestInvalidInput(t *testing.T) {
	if _, err := New(make([]byte, 16)); err == nil {
		t.Error("accepted a short key")
	}
	for _, ciphertext := range []string{"short", "random"} {
		if _, err := testCipher(t).Decrypt([]byte(ciphertext)); err == nil {
			t.Errorf("decrypted %q", ciphertext)
		}
	}
}

// An off-by-one in the sampler shows only when the values nearly fill the range.
func TestDenseRanges(t *testing.T) {
	for values := uint64(1); values <= 128; values++ {
		space, coins := interval{values: values, points: 128}, testCipher(t).tape([]byte{byte(values)})
		var next uint64
		for point := range space.points {
			if value, ok := space.decrypt(coins, point); ok {
				if value != next || space.encrypt(coins, value) != point {
					t.Fatalf("%d values: point %d decrypts to %d, want %d", values, point, value, next)
				}
				next++
			}
		}
		if next != values {
			t.Fatalf("%d of %d values have a point", next, values)
		}
	}
}

// hasMoments checks mean and variance to four standard errors.
func hasMoments(t *testing.T, population, marked float64, draw func() float64) bool {
	const draws = 50000
	deviation := math.Sqrt(marked * (population - marked) / (4 * (population - 1)))
	var mean, variance float64
	for range draws {
		z := (draw() - marked/2) / deviation
		mean, variance = mean+z/draws, variance+z*z/draws
	}
	t.Logf("%g of %g: standardized mean %.4f, variance %.4f", marked, population, mean, variance)
	return math.Abs(mean) < 4/math.Sqrt(draws) && math.Abs(variance-1) < 4*math.Sqrt(2.0/draws)
}

func logGammaWeight(population, marked, hits float64) (sum float64) {
	for _, count := range []float64{hits, marked - hits, population/2 - hits, population/2 - marked + hits} {
		term, _ := math.Lgamma(count + 1)
		sum -= term
	}
	return sum
}

func TestSamplerMoments(t *testing.T) {
	coins := testCipher(t).tape(nil)
	for _, c := range [][2]uint64{{1 << 48, 1 << 32}, {1 << 32, 65521}, {1 << 20, 11}, {1 << 20, 10}, {32, 16}, {64, 51}, {4, 2}} {
		if !hasMoments(t, float64(c[0]), float64(c[1]), func() float64 { return float64(hypergeometric(coins, c[0], c[1])) }) {
			t.Errorf("%d of %d: wrong distribution", c[1], c[0])
		}
	}
	if hasMoments(t, 1<<48, 1<<32, func() float64 { return ratioOfUniforms(coins, 1<<48, 1<<32, logGammaWeight) }) {
		t.Error("control: the log-gamma sampler passes too")
	}
}

// Neighboring probabilities have an exact ratio, even where log-gamma fails.
func TestLogWeight(t *testing.T) {
	for _, c := range [][2]float64{{32, 16}, {1024, 301}, {1 << 20, 11}, {1 << 48, 1 << 32}} {
		n, m := c[0], c[1]
		for z := math.Floor(max(0, m/2-4*math.Sqrt(m))); z < min(m, m/2+4*math.Sqrt(m)); z += math.Ceil(m / 1e7) {
			want := math.Log((m - z) * (n/2 - z) / ((z + 1) * (n/2 - m + z + 1)))
			if got := logWeight(n, m, z+1) - logWeight(n, m, z); math.Abs(got-want) > 1e-10 {
				t.Fatalf("%g of %g at %g: %g, want %g", m, n, z, got, want)
			}
		}
	}
}

func TestVectors(t *testing.T) {
	var vectors struct {
		Ciphertexts    map[string]string
		Chain, Weights string
	}
	data, err := os.ReadFile("testdata/vectors.json")
	if err == nil {
		err = json.Unmarshal(data, &vectors)
	}
	if err != nil {
		t.Fatal(err)
	}
	c := testCipher(t)
	for input, want := range vectors.Ciphertexts {
		plaintext, _ := hex.DecodeString(input)
		if got := hex.EncodeToString(c.Encrypt(plaintext)); got != want {
			t.Errorf("%s: got %s, want %s", input, got, want)
		}
	}
	var chain [sha256.Size]byte
	for range 1000 {
		chain = sha256.Sum256(c.Encrypt(chain[:8]))
	}
	if got := hex.EncodeToString(chain[:]); got != vectors.Chain {
		t.Errorf("chain: got %s, want %s", got, vectors.Chain)
	}
	// A different rounding rarely changes a ciphertext, but always shows here.
	weights := sha256.New()
	for marked := uint64(11); marked < 1<<32; marked += marked / 8 {
		for _, hits := range []uint64{0, marked / 3, marked * 15 / 32, marked/2 + 3} {
			binary.Write(weights, binary.BigEndian, logWeight(float64(marked<<16), float64(marked), float64(hits)))
		}
	}
	if got := hex.EncodeToString(weights.Sum(nil)); got != vectors.Weights {
		t.Errorf("weights: got %s, want %s", got, vectors.Weights)
	}
}

// BenchmarkEncrypt reports the cost of a 64-bit value in SHA-256 hashes of 64 bytes.
func BenchmarkEncrypt(b *testing.B) {
	c, block := testCipher(b), make([]byte, 64)
	for b.Loop() {
		copy(block, c.Encrypt(block[:8])[4:])
	}
	const hashes = 1 << 20
	start := time.Now()
	for range hashes {
		sha256.Sum256(block)
	}
	b.ReportMetric(float64(b.Elapsed())/float64(b.N)/float64(time.Since(start))*hashes, "hashes/op")
}

// Decrypt does not use the cache.
func TestCacheKeepsCiphertexts(t *testing.T) {
	c, random := testCipher(t), rand.New(rand.NewPCG(2, 2))
	c.cache.added.Store(cacheNodes - 200) // so that it is also emptied
	for range 2000 {
		plaintext := []byte{0, 0, 0, byte(random.IntN(2)), 0, 0, 0, byte(random.IntN(100))}
		if got, err := c.Decrypt(c.Encrypt(plaintext)); err != nil || !bytes.Equal(got, plaintext) {
			t.Fatalf("%x became %x, %v", plaintext, got, err)
		}
	}
	if added := c.cache.added.Load(); added < cacheNodes || added > cacheNodes+1000 {
		t.Errorf("%d nodes were added after emptying", int(added)-cacheNodes)
	}
}
