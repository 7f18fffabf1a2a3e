package protocol

import (
	"maps"
	"math"
	"slices"
)

// name returns the name of the active epoch, or "" if there is none. k may be nil.
func (k *ServedKeyset) name() string {
	if k == nil || k.Active == nil {
		return ""
	}
	return k.Active.Certificate.Name
}

func nameIndex(keysets map[KeysetID]*ServedKeyset) map[string][]KeysetID {
	index := make(map[string][]KeysetID, len(keysets))
	for id, k := range keysets {
		if name := k.name(); name != "" {
			index[name] = append(index[name], id)
		}
	}
	return index
}

// renamed returns a copy of a nameIndex in which one keyset has another name, or with "" none. Building
// the index anew for each new tenant would read the certificates of all others.
func renamed(index map[string][]KeysetID, id KeysetID, before, after string) map[string][]KeysetID {
	index = maps.Clone(index)
	if index == nil {
		index = map[string][]KeysetID{}
	}
	// Earlier servers still use the slices.
	index[before] = slices.DeleteFunc(slices.Clone(index[before]), func(other KeysetID) bool { return other == id })
	if len(index[before]) == 0 {
		delete(index, before)
	}
	if after != "" {
		index[after] = append(slices.Clone(index[after]), id)
	}
	return index
}

// handleKeysets returns certificates of live epochs. If the request names a keyset, they
// are those of that keyset. Otherwise they are the newest certificate of each keyset on
// which the caller has any right, and then the others, as many as fit.
func (s *Server) handleKeysets(caller Caller, req []byte) ([]byte, error) {
	name, epoch, err := readKeysetsRequest(req)
	if err != nil {
		return nil, err
	}
	asked := maps.Keys(s.keysets)
	if name != "" {
		asked = slices.Values(s.byName[name])
	}
	var shown []*ServedKeyset
	for id := range asked {
		switch k := s.keysets[id]; {
		case k.Active == nil:
		case s.MayUse(caller, k.Active.Certificate.Name):
			shown = append(shown, k)
		case name != "":
			return nil, refuse(CodeDenied, "no right on keyset %s", name)
		}
	}
	if name != "" && len(shown) == 0 {
		return nil, refuse(CodeUnknownKeyset, "no keyset named %s here", name)
	}
	var answer keysetsAnswer
	if epoch != 0 {
		e := shown[0].Epochs[epoch]
		if epoch == math.MaxUint16 {
			e = shown[0].Active
		}
		if e == nil {
			return nil, refuse(CodeUnknownEpoch, "no epoch %d of keyset %s here", epoch, name)
		}
		answer.add(e.Encoded)
		return answer.bytes(), nil
	}
	for _, k := range shown {
		if !answer.add(k.Active.Encoded) {
			return nil, refuse(CodeTooLarge, "the certificates exceed the response size limit; specify a keyset")
		}
	}
	for _, k := range shown {
		for _, encoded := range k.retired() {
			if !answer.add(encoded) {
				return answer.bytes(), nil
			}
		}
	}
	return answer.bytes(), nil
}

// retired returns the certificates of the epochs that are served besides the active one,
// the newest first.
func (k *ServedKeyset) retired() (all [][]byte) {
	var epochs []uint16
	for number, e := range k.Epochs {
		if e != k.Active {
			epochs = append(epochs, number)
		}
	}
	slices.Sort(epochs)
	for _, number := range slices.Backward(epochs) {
		all = append(all, k.Epochs[number].Encoded)
	}
	return all
}
