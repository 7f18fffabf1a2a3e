package protocol

import (
	"bytes"
	"fmt"
	"io"
	"testing"
	"time"

	"github.com/tae/tae/dprf"
)

// layeredBench runs a client and two of three nodes in one goroutine.
type layeredBench struct {
	*testing.B
	c *testCluster
}

func (b layeredBench) run(e *Encryption) {
	if b.c.cert.Suite == SuiteTAE1 {
		noError3(b, b.c.runEncrypt(e, dprf.SetOf(1, 2), false))
		return
	}
	r, err := e.VerifiedRound(dprf.SetOf(1, 2))
	noError3(b, err)
	for node := 1; node <= 2; node++ {
		noError3(b, r.Add(node, b.c.servers[node].Handle(b.c.caller(), r.Request(node))))
	}
}

func (b layeredBench) unmask(headers ...*Header) func(int) (Opened, error) {
	if b.c.cert.Suite == SuiteTAE1 {
		return func(i int) (Opened, error) { return b.c.runDecrypt(headers[i], dprf.SetOf(1, 2)) }
	}
	d, err := NewDecryption(b.c.cert, headers)
	noError3(b, err)
	r, err := d.VerifiedRound(dprf.SetOf(1, 2), false)
	noError3(b, err)
	for node := 1; node <= 2; node++ {
		noError3(b, r.Add(node, b.c.servers[node].Handle(b.c.caller(), r.Request())))
	}
	return r.Unmask
}

// file encrypts and decrypts a file, and adds the two times to took.
func (b layeredBench) file(m []byte, body *bytes.Buffer, took *[2]time.Duration) []byte {
	body.Reset()
	start := time.Now()
	s, err := NewFile(b.c.cert, ModeLayered, b.c.author, nil, &StreamHints{}, body)
	noError3(b, err)
	_, err = s.Write(m)
	noError3(b, err)
	noError3(b, s.FinishBody())
	b.run(s.Encryption)
	took[0] += time.Since(start)

	start = time.Now()
	h, _ := header(b, s.Header())
	o, err := b.unmask(h)(0)
	if err != nil || !o.FitsStream(body.Bytes()[:h.CommitmentSize()]) {
		b.Fatal(err)
	}
	r, err := o.Stream(body, nil)
	noError3(b, err)
	_, err = io.Copy(io.Discard, r)
	noError3(b, err)
	took[1] += time.Since(start)
	return s.Header()
}

// batch is file for 63 empty messages.
func (b layeredBench) batch(took *[2]time.Duration) {
	start := time.Now()
	e, err := EncryptMessages(b.c.cert, b.c.author, make([]Message, 63))
	noError3(b, err)
	b.run(e)
	took[0] += time.Since(start)

	start = time.Now()
	unmask := b.unmask(headersOfAll(b, e.Objects())...)
	for i, object := range e.Objects() {
		o, err := unmask(i)
		noError3(b, err)
		_, _, err = o.Message(object[o.h.Size():], nil)
		noError3(b, err)
	}
	took[1] += time.Since(start)
}

// BenchmarkLayered3 compares a file of 1 KiB with a batch of 63 messages (rotation with the
// batch's encryption), and a file of 256 MiB with TAE1. No signature is cached.
func BenchmarkLayered3(b *testing.B) {
	cluster := func(layers uint8) *cluster3 {
		return newLayered3(b, 1)[0].twin3(b, func(c *Certificate) { c.Layers = layers })
	}
	for _, layers := range []uint8{7, 15, 62} {
		b.Run(fmt.Sprint("T=", layers), func(b *testing.B) {
			x, next := layeredBench{b, cluster(layers).testCluster}, cluster(layers).later3(b, 2)
			var file, batch [2]time.Duration
			var rotate time.Duration
			for b.Loop() {
				x.batch(&batch)
				head := x.file(sequence(1024), new(bytes.Buffer), &file)
				start := time.Now()
				h, _ := header(b, head)
				_, err := CheckProofs(x.c.cert, []*Header{h})
				noError3(b, err)
				tokens, _ := next.rotate3(b, []int{1, 2}, honest, head)
				_, _, err = tokens[0].Apply(h)
				noError3(b, err)
				rotate += time.Since(start)
			}
			for op, d := range map[string][2]time.Duration{"encrypt": {file[0], batch[0]}, "decrypt": {file[1], batch[1]}, "rotate": {rotate, batch[0]}} {
				b.ReportMetric(1000*d[0].Seconds()/float64(b.N), op+"-ms")
				b.ReportMetric(d[0].Seconds()/d[1].Seconds(), op+"/batch")
			}
		})
	}
	b.Run("256MiB", func(b *testing.B) {
		one, three := layeredBench{b, layeredCluster(b, 3, 2, 62)}, layeredBench{b, cluster(62).testCluster}
		m, body := sequence(256<<20), bytes.NewBuffer(sequence(257<<20))
		var tae1, tae3 [2]time.Duration
		for b.Loop() {
			one.file(m, body, &tae1)
			three.file(m, body, &tae3)
		}
		b.ReportMetric(tae1[0].Seconds()/tae3[0].Seconds(), "encrypt-rate/tae1")
		b.ReportMetric(tae1[1].Seconds()/tae3[1].Seconds(), "decrypt-rate/tae1")
	})
}
