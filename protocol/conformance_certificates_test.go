package protocol

import (
	"slices"
	"testing"

	"github.com/tae/tae/sig/bls"
)

func TestConformanceTerms(t *testing.T) {
	tae1, tae3 := conformanceKeysets(t)
	var made []vector
	add := func(what string, of *conformanceEpoch, valid bool, change func(*Terms)) {
		terms := of.cert.Terms
		terms.Members = slices.Clone(terms.Members)
		change(&terms)
		v := vector{"what": what, "terms": hx(terms.Append(nil))}
		if !valid {
			v["error"] = "invalid"
		}
		made = append(made, v)
	}
	resize := func(n, threshold int) func(*Terms) {
		return func(terms *Terms) {
			terms.N, terms.T, terms.Members = n, threshold, nil
			for node := 1; node <= n; node++ {
				terms.Members = append(terms.Members, [32]byte(fixedNodeKey(node)[32:]))
			}
		}
	}
	one, three := tae1[0], tae3[0]
	add("TAE1 at 2 of 4", one, true, func(*Terms) {})
	add("TAE3 at 2 of 4", three, true, func(*Terms) {})
	add("12,870 keys", one, true, resize(16, 9))
	add("24,310 keys", one, false, resize(17, 9))
	add("65 nodes", three, false, resize(65, 2))
	add("t above n", one, false, resize(4, 5))
	add("t = 0", one, false, resize(4, 0))
	add("t = 1 in TAE3", three, false, resize(4, 1))
	add("an empty name", one, false, func(terms *Terms) { terms.Name = "" })
	add("a capital letter in the name", one, false, func(terms *Terms) { terms.Name = "vectorS" })
	add("a name that begins with a dot", one, false, func(terms *Terms) { terms.Name = ".vectors" })
	add("a member twice", one, false, func(terms *Terms) { terms.Members[3] = terms.Members[0] })
	add("a member of small order", one, false, func(terms *Terms) { terms.Members[0] = [32]byte{} })
	add("a member that is no point", one, false, func(terms *Terms) { terms.Members[0] = [32]byte{2} })
	add("layered without layers", one, false, func(terms *Terms) { terms.Layers = 0 })
	add("63 layers", one, false, func(terms *Terms) { terms.Layers = 63 })
	add("layers without mode layered", one, false, func(terms *Terms) { terms.Modes = ModesOf(ModeSealed) })
	add("no mode", one, false, func(terms *Terms) { terms.Modes, terms.Layers = 0, 0 })
	add("mode 5", one, false, func(terms *Terms) { terms.Modes |= 1 << 4 })
	add("TAE3 without mode sealed", three, false, func(terms *Terms) { terms.Modes = ModesOf(ModeLayered) })
	add("1,025 items", one, false, func(terms *Terms) { terms.Limits.MaxBatch = 1025 })
	add("2^37 objects", one, false, func(terms *Terms) { terms.Limits.ObjectsLog2 = 37 })
	add("version 0", one, false, func(terms *Terms) { terms.Version = 0 })
	add("epoch 0", one, false, func(terms *Terms) { terms.Epoch = 0 })
	add("attempt 0", one, false, func(terms *Terms) { terms.Attempt = 0 })
	add("generation 1 in TAE1", one, false, func(terms *Terms) { terms.Generation = 1 })
	add("generation 0 in TAE3", three, false, func(terms *Terms) { terms.Generation = 0 })
	add("suite 2", three, false, func(terms *Terms) { terms.Suite = 2 })

	inFirstFile := len(made)
	add("0 items", one, false, func(terms *Terms) { terms.Limits.MaxBatch = 0 })
	add("2^0 objects", one, false, func(terms *Terms) { terms.Limits.ObjectsLog2 = 0 })
	add("TAE3 with mode lattice", three, false, func(terms *Terms) { terms.Modes |= ModesOf(ModeLattice) })

	for _, v := range conformanceFiles(t, "terms", made[:inFirstFile], made[inFirstFile:]) {
		if _, err := ParseTerms(v.bytes(t, "terms")); (err != nil) != (v.failure() != "") {
			t.Errorf("%s: %v", v["what"], err)
		}
	}
}

func openCertificate(configured [][]byte, encoded []byte) error {
	cert, err := ParseCertificate(encoded)
	if err != nil {
		return err
	}
	var keys [][32]byte
	for _, key := range configured {
		keys = append(keys, [32]byte(key))
	}
	if _, err := cert.VerifyAmong(keys); err != nil {
		return err
	}
	return cert.Prepare()
}

func TestConformanceCertificates(t *testing.T) {
	tae1, tae3 := conformanceKeysets(t)
	var nodes [][]byte
	for _, node := range []int{5, 4, 3, 2, 1} {
		nodes = append(nodes, fixedNodeKey(node)[32:])
	}
	good := tae1[0].cert.Append(nil)
	made := []vector{{"what": "members among more nodes, in another order", "configured": hxs(nodes), "certificate": hx(good)}}
	refused := func(what string, configured [][]byte, cert []byte) {
		made = append(made, vector{"what": what, "configured": hxs(configured), "certificate": hx(cert), "error": "invalid"})
	}
	signed := func(change func(*Certificate)) []byte {
		cert := *tae3[0].cert
		cert.KeyPoly, cert.SigPoly = slices.Clone(cert.KeyPoly), slices.Clone(cert.SigPoly)
		change(&cert)
		signByFixedNodes(&cert)
		return cert.Append(nil)
	}
	neutral := [bls.PublicKeySize]byte{0xc0}
	refused("a member that is not configured", nodes[:4], good)
	refused("magic", nodes, flipped(good, 0))
	refused("version 4", nodes, withByte(good, 4, 4))
	refused("a byte more", nodes, append(slices.Clone(good), 0))
	refused("a signature less", nodes, good[:len(good)-64])
	refused("a wrong last signature", nodes, flipped(good, -40))
	refused("a neutral key", nodes, signed(func(c *Certificate) { c.KeyPoly[0] = [32]byte{} }))
	refused("a neutral highest coefficient", nodes, signed(func(c *Certificate) { c.KeyPoly[1] = [32]byte{} }))
	refused("a neutral signature key", nodes, signed(func(c *Certificate) { c.SigPoly[0] = neutral }))
	refused("a neutral highest coefficient of the signature key", nodes, signed(func(c *Certificate) { c.SigPoly[1] = neutral }))
	refused("a coefficient with its highest bit set", nodes, signed(func(c *Certificate) { c.KeyPoly[1][31] |= 0x80 }))
	refused("a coefficient outside G2", nodes, signed(func(c *Certificate) { c.SigPoly[1] = [bls.PublicKeySize]byte{0: 0x80, 95: 2} }))
	for _, v := range conformanceVectors(t, "certificates", made) {
		if err := openCertificate(v.list(t, "configured"), v.bytes(t, "certificate")); (err != nil) != (v.failure() != "") {
			t.Errorf("%s: %v", v["what"], err)
		}
	}
}

func TestConformanceEvidence(t *testing.T) {
	_, tae3 := conformanceKeysets(t)
	c := tae3[0].tae3
	evidence, _ := c.signedLie(t, 2, "zero proof")
	a := &evidence.answer
	c.withProof(a)
	made := []vector{{"what": "a right response at 2 of 4", "node": 2, "convicts": false, "evidence": hx(evidence.Append(nil))}}
	a.root[0] ^= 1
	a.partial = [bls.SignatureSize]byte(ref3Sign(c.sigShare(2), batchMessage(c.cert.Keyset, SuiteTAE3, 1, len(a.ids), &a.root)))
	c.withProof(a)
	made = append(made, vector{"what": "a valid partial signature on another root", "node": 2, "convicts": true, "evidence": hx(evidence.Append(nil))})
	for _, v := range conformanceVectors(t, "evidence", made) {
		parsed, err := ParseEvidence(v.bytes(t, "evidence"))
		noError3(t, err)
		if _, err := parsed.Verify(c.cert.Members); (err == nil) != v["convicts"] {
			t.Errorf("%s: %v", v["what"], err)
		}
	}
}
